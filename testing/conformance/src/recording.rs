//! Loads recordings, and builds the shell program that runs each one on a host.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

use crate::DATA;
use crate::state::State;

/// A command or a script, with the answer of a real host.
#[derive(Clone, Debug)]
pub struct Recording {
    /// The host state in which the command runs.
    pub state: &'static State,
    /// The file name, without the extension.
    pub name: String,
    /// The origin of the command: a phase and its step, a part of a crate, or a user's hook.
    pub from: String,
    /// The recorded program and its version, unless these are documented for the whole state.
    pub of: String,
    /// Whether the command runs through sudo.
    pub is_root: bool,
    /// The host on which the command runs.
    pub host: String,
    /// The shell-quoted arguments.
    pub arguments: String,
    /// The data for stdin. `None` redirects stdin from `/dev/null`.
    pub stdin: Option<String>,
    /// The repository files that contain the script. Empty if the script is inline.
    pub files: Vec<String>,
    /// The script to run.
    pub script: String,
    /// The recorded answer, or `None` if there is none yet.
    pub recorded: Option<String>,
}

/// A placeholder for a value that is known only at run time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Placeholder {
    /// The password of the user `puller` at `private.lab`.
    PrivatePassword,
    /// The swarm's join token for workers.
    WorkerToken,
    /// The swarm node ID of the host.
    NodeId,
}

impl Placeholder {
    /// All placeholders.
    pub const ALL: [Self; 3] = [Self::PrivatePassword, Self::WorkerToken, Self::NodeId];

    /// Returns the placeholder as it appears in a command.
    pub fn text(self) -> &'static str {
        match self {
            Self::PrivatePassword => "{{private-password}}",
            Self::WorkerToken => "{{worker-token}}",
            Self::NodeId => "{{node-id}}",
        }
    }

    /// Returns the host and the root command that prints the value, or `None` if no host has the value.
    pub fn question(self, recording: &Recording) -> Option<(&str, &'static str)> {
        match self {
            Self::PrivatePassword => None,
            Self::WorkerToken => Some(("m1", "docker swarm join-token -q worker")),
            Self::NodeId => Some((&recording.host, "docker info --format '{{.Swarm.NodeID}}'")),
        }
    }
}

impl Recording {
    /// Reads the recordings of `state` with their scripts and answers, sorted by name. `root` is the repository root.
    ///
    /// # Errors
    ///
    /// Fails if there are no recordings, or if one cannot be read.
    pub fn read_all(root: &Path, state: &'static State) -> Result<Vec<Self>> {
        let directory = root.join(DATA).join("commands").join(state.name);
        let cannot = || format!("cannot read the recordings in `{}`", directory.display());
        let mut paths = Vec::new();
        for entry in std::fs::read_dir(&directory).with_context(cannot)? {
            paths.push(entry.with_context(cannot)?.path());
        }
        paths.sort();
        if paths.is_empty() {
            bail!("there are no recordings in `{}`", directory.display());
        }
        paths.iter().map(|path| read(root, state, path)).collect()
    }

    /// Parses a command file. Does not load the files named by `# script:`.
    pub fn parse(state: &'static State, name: &str, text: &str) -> Self {
        let mut recording = Self {
            state,
            name: name.to_owned(),
            from: String::new(),
            of: String::new(),
            is_root: false,
            host: state.host.to_owned(),
            arguments: String::new(),
            stdin: None,
            files: Vec::new(),
            script: String::new(),
            recorded: None,
        };
        let mut rest = text;
        while let Some((line, after)) = rest.split_once('\n') {
            let Some((key, value)) = line
                .strip_prefix("# ")
                .and_then(|line| line.split_once(':'))
            else {
                break;
            };
            let value = value.strip_prefix(' ').unwrap_or(value).to_owned();
            match key {
                "from" => recording.from = value,
                "script" => recording.files = value.split_whitespace().map(str::to_owned).collect(),
                "of" => recording.of = value,
                "user" => recording.is_root = value == "root",
                "host" => recording.host = value,
                "args" => recording.arguments = value,
                "stdin" => recording.stdin = Some(unescape(&value)),
                _ => break,
            }
            rest = after;
        }
        rest.clone_into(&mut recording.script);
        recording
    }

    /// Returns `STATE/NAME`.
    pub fn path(&self) -> String {
        format!("{}/{}", self.state.name, self.name)
    }

    /// Returns the file of the recorded answer.
    pub fn answer_file(&self, root: &Path) -> PathBuf {
        let directory = root.join(DATA).join("recorded").join(self.state.name);
        directory.join(format!("{}.txt", self.name))
    }

    /// Returns the placeholders used in the script, the arguments or stdin.
    pub fn words(&self) -> Vec<Placeholder> {
        let stdin = self.stdin.as_deref().unwrap_or_default();
        let texts = [self.script.as_str(), &self.arguments, stdin];
        let stands = |word: &Placeholder| texts.iter().any(|text| text.contains(word.text()));
        Placeholder::ALL.into_iter().filter(stands).collect()
    }

    /// Returns the shell program to send to the host, with the placeholders substituted.
    pub fn program(&self, words: &[(Placeholder, String)]) -> String {
        let fill = |text: &str| {
            words.iter().fold(text.to_owned(), |text, (word, value)| {
                text.replace(word.text(), value)
            })
        };
        let script = quote(&fill(&self.script));
        let call = match &self.stdin {
            None => format!("( eval {script} ) </dev/null\n"),
            Some(stdin) => format!("printf '%s' {} | ( eval {script} )\n", quote(&fill(stdin))),
        };
        let program = format!("set -- {}\n{call}exit $?\n", fill(&self.arguments));
        if self.is_root {
            format!(
                "printf '%s' {} | sudo -n -- /bin/sh -s\nexit $?\n",
                quote(&program)
            )
        } else {
            program
        }
    }
}

fn read(root: &Path, state: &'static State, path: &Path) -> Result<Recording> {
    let cannot = || format!("cannot read the command `{}`", path.display());
    let text = std::fs::read_to_string(path).with_context(cannot)?;
    let name = path.file_stem().and_then(|stem| stem.to_str());
    let mut recording = Recording::parse(state, name.with_context(cannot)?, &text);
    if recording.files.is_empty() == recording.script.is_empty() {
        bail!(
            "the command `{}` needs either a text or a line `# script:`",
            path.display()
        );
    }
    for file in &recording.files {
        let text = std::fs::read_to_string(root.join(file))
            .with_context(|| format!("cannot read `{file}`, the script of `{}`", path.display()))?;
        recording.script.push_str(&text);
    }
    let file = recording.answer_file(root);
    recording.recorded = match std::fs::read_to_string(&file) {
        Ok(text) => Some(text),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => None,
        Err(error) => {
            let cannot = format!("cannot read the answer `{}`", file.display());
            return Err(error).context(cannot);
        }
    };
    Ok(recording)
}

fn unescape(text: &str) -> String {
    let mut plain = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match (character, character == '\\') {
            (_, true) => match characters.next() {
                Some('n') => plain.push('\n'),
                Some(other) => plain.push(other),
                None => plain.push('\\'),
            },
            (other, false) => plain.push(other),
        }
    }
    plain
}

fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMAND: &str = "testing/conformance/commands/bare/01-a.sh";

    fn repository(files: &[(&str, &str)]) -> tempfile::TempDir {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in files {
            let path = root.path().join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        root
    }

    fn recording(text: &str) -> Recording {
        Recording::parse(State::named("changes").unwrap(), "07-some", text)
    }

    #[test]
    fn parses_the_header_and_keeps_the_script_verbatim() {
        let recording = recording(
            "# from: label-nodes: docker node update\n# of: docker 20.10\n# user: root\n# host: w1\n# args: '' 'a=b'\n\
             # stdin: one\\ntwo\\\\\n\n# a comment of the script\necho $1\n",
        );

        assert_eq!(recording.from, "label-nodes: docker node update");
        assert_eq!(recording.of, "docker 20.10");
        assert_eq!((recording.is_root, recording.host.as_str()), (true, "w1"));
        assert_eq!(recording.arguments, "'' 'a=b'");
        assert_eq!(recording.stdin.as_deref(), Some("one\ntwo\\"));
        assert_eq!(recording.script, "\n# a comment of the script\necho $1\n");
    }

    #[test]
    fn header_like_comment_stays_in_the_script() {
        let recording = recording("# from: hook\n# user: lab\n# note: this\ntrue\n");

        assert_eq!(recording.script, "# note: this\ntrue\n");
        assert_eq!((recording.is_root, recording.host.as_str()), (false, "m1"));
    }

    #[test]
    fn login_user_program_quotes_script_and_arguments() {
        let recording = recording("# user: lab\n# args: 'a b'\necho 'it'\n");

        let expected = "set -- 'a b'\n( eval 'echo '\\''it'\\''\n' ) </dev/null\nexit $?\n";
        assert_eq!(recording.program(&[]), expected);
    }

    #[test]
    fn a_program_with_input_gets_it_through_a_pipe() {
        let recording = recording("# stdin: x\\n\n\ncat\n");

        let expected = "set -- \nprintf '%s' 'x\n' | ( eval '\ncat\n' )\nexit $?\n";
        assert_eq!(recording.program(&[]), expected);
    }

    #[test]
    fn root_program_runs_through_sudo() {
        let recording = recording("# user: root\nid\n");

        let expected = "printf '%s' 'set -- \n( eval '\\''id\n'\\'' ) </dev/null\nexit $?\n' \
                        | sudo -n -- /bin/sh -s\nexit $?\n";
        assert_eq!(recording.program(&[]), expected);
    }

    #[test]
    fn placeholders_are_replaced_in_arguments_and_stdin() {
        let recording = recording("# args: '{{node-id}}'\n# stdin: {{worker-token}}\ntrue\n");

        let words = recording.words();

        assert_eq!(words, [Placeholder::WorkerToken, Placeholder::NodeId]);
        let values = [
            (Placeholder::WorkerToken, "token".to_owned()),
            (Placeholder::NodeId, "id".to_owned()),
        ];
        let expected = "set -- 'id'\nprintf '%s' 'token' | ( eval 'true\n' )\nexit $?\n";
        assert_eq!(recording.program(&values), expected);
    }

    #[test]
    fn node_id_is_queried_on_the_recording_host() {
        let recording = recording("# host: w1\necho {{node-id}}\n");

        assert_eq!(Placeholder::NodeId.question(&recording).unwrap().0, "w1");
        assert_eq!(
            Placeholder::WorkerToken.question(&recording).unwrap().0,
            "m1"
        );
        assert!(Placeholder::PrivatePassword.question(&recording).is_none());
    }

    #[test]
    fn recordings_are_sorted_and_recorded_output_is_optional() {
        let root = repository(&[
            ("testing/conformance/commands/bare/02-b.sh", "true\n"),
            ("testing/conformance/commands/bare/01-a.sh", "true\n"),
            ("testing/conformance/recorded/bare/01-a.txt", "status: 0\n"),
        ]);

        let recordings = Recording::read_all(root.path(), State::named("bare").unwrap()).unwrap();

        let paths: Vec<String> = recordings.iter().map(Recording::path).collect();
        assert_eq!(paths, ["bare/01-a", "bare/02-b"]);
        assert_eq!(recordings[0].recorded.as_deref(), Some("status: 0\n"));
        assert_eq!(recordings[1].recorded, None);
    }

    #[test]
    fn a_script_is_read_from_the_files_that_the_recording_names() {
        let root = repository(&[
            (
                COMMAND,
                "# from: rig\n# script: rig/one.sh rig/two.sh\n# user: root\n",
            ),
            ("rig/one.sh", "\none=1\n"),
            ("rig/two.sh", "echo $one\n"),
        ]);

        let recordings = Recording::read_all(root.path(), State::named("bare").unwrap()).unwrap();

        assert_eq!(recordings[0].script, "\none=1\necho $one\n");
        assert!(recordings[0].is_root);
    }

    #[test]
    fn a_recording_without_exactly_one_script_is_refused() {
        for (recording, diagnostic) in [
            ("# script: rig/one.sh\ntrue\n", "needs either"),
            ("# script: rig/nosuch.sh\n", "`rig/nosuch.sh`"),
            ("# script:\n", "needs either"),
            ("# from: hook\n", "needs either"),
        ] {
            let root = repository(&[(COMMAND, recording), ("rig/one.sh", "true\n")]);

            let error =
                Recording::read_all(root.path(), State::named("bare").unwrap()).unwrap_err();

            let shown = error.to_string();
            assert!(
                shown.contains(diagnostic) && shown.contains(COMMAND),
                "{shown}"
            );
        }
    }
}
