//! Expands tokens (`%h`), environment variables (`${HOME}`) and `~` in values.

use std::path::{Path, PathBuf};

use sha1::{Digest as _, Sha1};

use super::world::World;

/// The tokens allowed in HostName.
pub(super) const HOST_NAME: &str = "h";
/// The tokens allowed in ProxyJump and ProxyCommand.
pub(super) const PROXY: &str = "hnpr";
/// The tokens allowed in paths and in `Match exec`.
pub(super) const EVERYWHERE: &str = "CdhijkLlnpru";
/// The tokens allowed in User: all except `%r` and `%C`, which depend on the user.
pub(super) const USER: &str = "dhijkLlnpu";

/// The values of the tokens.
pub(super) struct Tokens<'a> {
    pub(super) world: &'a dyn World,
    pub(super) home: &'a Path,
    pub(super) local_user: &'a str,
    pub(super) local_uid: u32,
    pub(super) local_host: &'a str,
    /// The host name as given by the user.
    pub(super) alias: &'a str,
    pub(super) host_key_alias: Option<&'a str>,
    pub(super) host_name: &'a str,
    pub(super) port: u16,
    pub(super) user: &'a str,
    /// The unparsed ProxyJump value.
    pub(super) jumps: &'a str,
}

impl Tokens<'_> {
    /// Expands the tokens in `text`. Fails on a token that is not in `allowed`.
    pub(super) fn expand(&self, text: &str, allowed: &str) -> Result<String, String> {
        percents(text, |name| {
            allowed.contains(name).then(|| self.value(name)).flatten()
        })
    }

    /// Expands `~`, tokens and variables in a path.
    pub(super) fn path(&self, text: &str) -> Result<PathBuf, String> {
        let text = tilde(text, self.home, self.world)?;
        self.expand_all(&text, EVERYWHERE).map(PathBuf::from)
    }

    /// Expands tokens and variables.
    pub(super) fn expand_all(&self, text: &str, allowed: &str) -> Result<String, String> {
        // Tokens inside the values of variables are not expanded.
        with_variables(text, self.world, |text| self.expand(text, allowed))
    }

    fn value(&self, name: char) -> Option<String> {
        Some(match name {
            'C' => self.connection_hash(),
            'd' => self.home.display().to_string(),
            'h' => self.host_name.to_owned(),
            'i' => self.local_uid.to_string(),
            'j' => self.jumps.to_owned(),
            'k' => match self.host_key_alias {
                Some(alias) => alias.to_lowercase(),
                None => self.alias.to_owned(),
            },
            'L' => {
                let short = self.local_host.split('.').next();
                short.unwrap_or_default().to_owned()
            }
            'l' => self.local_host.to_owned(),
            'n' => self.alias.to_owned(),
            'p' => self.port.to_string(),
            'r' => self.user.to_owned(),
            'u' => self.local_user.to_owned(),
            _ => return None,
        })
    }

    /// Returns the value of `%C`, which ssh_config(5) defines as the hash of `%l%h%p%r%j`.
    fn connection_hash(&self) -> String {
        let all = format!(
            "{}{}{}{}{}",
            self.local_host, self.host_name, self.port, self.user, self.jumps
        );
        hex::encode(Sha1::digest(all))
    }
}

/// Expands `%` tokens.
pub(super) fn percents(
    text: &str,
    value: impl Fn(char) -> Option<String>,
) -> Result<String, String> {
    let mut expanded = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '%' {
            expanded.push(character);
            continue;
        }
        match characters.next() {
            Some('%') => expanded.push('%'),
            Some(name) => match value(name) {
                Some(value) => expanded.push_str(&value),
                None => return Err(format!("`%{name}` is not supported here")),
            },
            None => return Err("incomplete `%` token".to_owned()),
        }
    }
    Ok(expanded)
}

/// Expands only `${…}` variables.
pub(super) fn variables(text: &str, world: &dyn World) -> Result<String, String> {
    with_variables(text, world, |text| Ok(text.to_owned()))
}

/// Expands `${…}` variables, and applies `between` to the text around them.
fn with_variables(
    text: &str,
    world: &dyn World,
    between: impl Fn(&str) -> Result<String, String>,
) -> Result<String, String> {
    let mut expanded = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("${") {
        let (name, left) = after
            .split_once('}')
            .ok_or_else(|| "a `${` is not closed".to_owned())?;
        expanded.push_str(&between(before)?);
        expanded.push_str(&variable(name, world)?);
        rest = left;
    }
    expanded.push_str(&between(rest)?);
    Ok(expanded)
}

fn variable(name: &str, world: &dyn World) -> Result<String, String> {
    world
        .variable(name)
        .ok_or_else(|| format!("the environment variable `{name}` is not set"))
}

/// Expands a leading `~` or `~user`.
pub(super) fn tilde(text: &str, home: &Path, world: &dyn World) -> Result<String, String> {
    let Some(rest) = text.strip_prefix('~') else {
        return Ok(text.to_owned());
    };
    let (user, rest) = match rest.split_once(std::path::is_separator) {
        Some((user, rest)) => (user, rest),
        None => (rest, ""),
    };
    let base = match user {
        "" => home.to_owned(),
        user => world
            .home_of(user)
            .ok_or_else(|| format!("there is no user `{user}`"))?,
    };
    let rest = rest.trim_start_matches(std::path::is_separator);
    Ok(if rest.is_empty() {
        base.display().to_string()
    } else {
        base.join(rest).display().to_string()
    })
}

#[cfg(test)]
mod tests {
    use super::super::world::Fake;
    use super::*;

    fn tokens<'a>(world: &'a Fake, home: &'a Path) -> Tokens<'a> {
        Tokens {
            world,
            home,
            local_user: "me",
            local_uid: 1000,
            local_host: "box.lan",
            alias: "Web",
            host_key_alias: None,
            host_name: "web.example.com",
            port: 2222,
            user: "deploy",
            jumps: "b1,b2",
        }
    }

    #[test]
    fn expands_each_token_as_documented() {
        let world = Fake::default();
        let tokens = tokens(&world, Path::new("/home/me"));

        let text = "%% %d %h %i %j %k %L %l %n %p %r %u";
        let expected = "% /home/me web.example.com 1000 b1,b2 Web box box.lan Web 2222 deploy me";
        assert_eq!(tokens.expand(text, EVERYWHERE).unwrap(), expected);
        // printf %s box.lanweb.example.com2222deployb1,b2 | sha1sum
        assert_eq!(
            tokens.expand("%C", EVERYWHERE).unwrap(),
            "d583cd202227a8f9736962a0189a9c9f27cf6251"
        );
    }

    #[test]
    fn reports_a_disallowed_token() {
        let world = Fake::default();
        let tokens = tokens(&world, Path::new("/home/me"));

        assert!(tokens.expand("%u", PROXY).unwrap_err().contains("%u"));
        assert!(tokens.expand("%Z", EVERYWHERE).unwrap_err().contains("%Z"));
        assert!(tokens.expand("50%", PROXY).is_err());
    }

    #[test]
    fn expands_tildes_and_variables_in_paths() {
        let mut world = Fake::default();
        world.variables.insert("KEYS".into(), "/keys/%h".into());
        world.homes.insert("eve".into(), "/home/eve".into());
        let tokens = tokens(&world, Path::new("/home/me"));

        for (text, expected) in [
            ("~/.ssh/%r", "/home/me/.ssh/deploy"),
            ("~", "/home/me"),
            ("~eve/k", "/home/eve/k"),
            ("${KEYS}/%p", "/keys/%h/2222"),
            ("a~b", "a~b"),
        ] {
            assert_eq!(tokens.path(text).unwrap(), Path::new(expected), "{text}");
        }
        for text in ["${NONE}", "${KEYS", "~nobody/x"] {
            assert!(tokens.path(text).is_err(), "{text}");
        }
    }
}
