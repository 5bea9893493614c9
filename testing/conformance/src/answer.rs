//! The result of a command on a host, and its file format.

/// The exit status and the output of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    /// The exit status, or 255 if a signal killed the shell.
    pub status: u32,
    /// The captured stdout.
    pub stdout: String,
    /// The captured stderr.
    pub stderr: String,
}

impl Answer {
    /// Renders the answer in the format of the recorded files.
    pub fn text(&self) -> String {
        format!(
            "status: {}\n--- stdout\n{}--- stderr\n{}",
            self.status,
            whole_lines(&self.stdout),
            whole_lines(&self.stderr)
        )
    }
}

/// Terminates an incomplete last line and marks it, like `diff`.
fn whole_lines(output: &str) -> String {
    if output.is_empty() || output.ends_with('\n') {
        output.to_owned()
    } else {
        format!("{output}\n\\ No newline at end\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_trailing_newline_is_marked() {
        let answer = Answer {
            status: 3,
            stdout: "one\r\ntwo".to_owned(),
            stderr: "three\n".to_owned(),
        };

        let expected =
            "status: 3\n--- stdout\none\r\ntwo\n\\ No newline at end\n--- stderr\nthree\n";
        assert_eq!(answer.text(), expected);
    }

    #[test]
    fn empty_output_is_recorded_as_empty_sections() {
        let answer = Answer {
            status: 0,
            stdout: String::new(),
            stderr: String::new(),
        };

        assert_eq!(answer.text(), "status: 0\n--- stdout\n--- stderr\n");
    }
}
