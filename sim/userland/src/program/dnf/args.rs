//! The command line of dnf.

/// The parsed command line.
#[derive(Debug, Clone, Default)]
pub(super) struct Args {
    pub(super) command: String,
    pub(super) names: Vec<String>,
    pub(super) yes: bool,
    pub(super) no: bool,
    pub(super) is_quiet: bool,
    pub(super) refreshes: bool,
    pub(super) is_cached: bool,
    /// `--best` or `--nobest`, if given.
    pub(super) best: Option<bool>,
    pub(super) may_erase: bool,
    pub(super) skips_broken: bool,
    pub(super) checks_keys: bool,
    pub(super) keeps_unused: bool,
    pub(super) only_downloads: bool,
    /// `--enablerepo`, `--disablerepo` and `--repo`, in command-line order.
    pub(super) repositories: Vec<(RepoOption, String)>,
    pub(super) excludes: Vec<String>,
    pub(super) settings: Vec<(String, String)>,
    pub(super) release: Option<String>,
    /// `--installroot`. The simulation treats it as having no packages installed.
    pub(super) root: Option<String>,
    /// Subcommand-specific options and their values.
    pub(super) flags: Vec<(String, String)>,
}

impl Args {
    /// Returns whether a subcommand-specific option was given.
    pub(super) fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|(name, _)| name == flag)
    }

    /// Returns the last value of a subcommand-specific option.
    pub(super) fn value(&self, flag: &str) -> Option<&str> {
        let mut found = self.flags.iter().rev().filter(|(name, _)| name == flag);
        found.next().map(|(_, value)| value.as_str())
    }

    /// Returns the cache policy for repository metadata.
    pub(super) fn age(&self) -> CachePolicy {
        if self.refreshes {
            CachePolicy::New
        } else {
            CachePolicy::Good
        }
    }
}

/// An option that enables or disables a repository.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RepoOption {
    /// `--enablerepo`.
    Enable,
    /// `--disablerepo`.
    Disable,
    /// `--repo`, which also disables all other repositories.
    Only,
}

/// An error in the command line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum UsageError {
    /// There is no such option.
    Unknown(String),
    /// The real dnf has this option, but it is not simulated.
    NotSimulated(String),
}

/// Options that are accepted and ignored, and whether each takes a value.
const WITHOUT_EFFECT: &[(&str, bool)] = &[
    ("--color=never", false),
    ("--color", true),
    ("--noplugins", false),
    ("--nodocs", false),
    ("-4", false),
    ("-6", false),
    ("--verbose", false),
    ("-v", false),
    ("--obsoletes", false),
    ("--comment", true),
    ("-d", true),
    ("--debuglevel", true),
    ("-e", true),
    ("--errorlevel", true),
    ("--rpmverbosity", true),
    ("--disableplugin", true),
    ("--enableplugin", true),
];

/// Subcommand-specific options, and whether each takes a value.
const OF_COMMANDS: &[(&str, bool)] = &[
    ("--installed", false),
    ("--available", false),
    ("--all", false),
    ("--enabled", false),
    ("--disabled", false),
    ("--upgrades", false),
    ("--updates", false),
    ("--extras", false),
    ("--showduplicates", false),
    ("--latest-limit", true),
    ("--qf", true),
    ("--queryformat", true),
    ("--requires", false),
    ("--provides", false),
    ("--conflicts", false),
    ("--whatprovides", true),
    ("--whatrequires", true),
    ("--userinstalled", false),
    ("--list", false),
    ("-l", false),
    ("--info", false),
    ("-i", false),
    ("--nevra", false),
    ("--envra", false),
    ("--name", false),
    ("--set-enabled", false),
    ("--set-disabled", false),
    ("--enable", false),
    ("--disable", false),
    ("--add-repo", true),
    ("--save", false),
    ("--dump", false),
    ("--timer", false),
    ("--raw", false),
];

pub(super) fn parse(arguments: &[String]) -> Result<Args, UsageError> {
    let mut args = Args {
        checks_keys: true,
        ..Args::default()
    };
    let mut words = arguments.iter().cloned();
    while let Some(word) = words.next() {
        if !word.starts_with('-') || word == "-" {
            if args.command.is_empty() {
                args.command = word;
            } else {
                args.names.push(word);
            }
            continue;
        }
        if word == "--" {
            args.names.extend(words);
            break;
        }
        if !word.starts_with("--") && word.len() > 2 {
            for letter in word[1..].chars() {
                option(&mut args, &format!("-{letter}"), None, &mut words)?;
            }
            continue;
        }
        let (name, value) = match word.split_once('=') {
            Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
            None => (word, None),
        };
        option(&mut args, &name, value, &mut words)?;
    }
    Ok(args)
}

fn option(
    args: &mut Args,
    name: &str,
    value: Option<String>,
    words: &mut impl Iterator<Item = String>,
) -> Result<(), UsageError> {
    let mut needed = || value.clone().or_else(|| words.next()).unwrap_or_default();
    let list = |text: String| {
        let parts = text.split([',', ' ']).map(str::to_owned);
        parts
            .filter(|part| !part.is_empty())
            .collect::<Vec<String>>()
    };
    match name {
        "-y" | "--assumeyes" => args.yes = true,
        "--assumeno" => args.no = true,
        "-q" | "--quiet" => args.is_quiet = true,
        "--refresh" => args.refreshes = true,
        "-C" | "--cacheonly" => args.is_cached = true,
        "-b" | "--best" => args.best = Some(true),
        "--nobest" => args.best = Some(false),
        "--allowerasing" => args.may_erase = true,
        "--skip-broken" => args.skips_broken = true,
        "--nogpgcheck" => args.checks_keys = false,
        "--noautoremove" => args.keeps_unused = true,
        "--downloadonly" => args.only_downloads = true,
        "--enablerepo" | "--disablerepo" | "--repo" | "--repoid" => {
            let choice = match name {
                "--enablerepo" => RepoOption::Enable,
                "--disablerepo" => RepoOption::Disable,
                _ => RepoOption::Only,
            };
            let ids = list(needed());
            args.repositories
                .extend(ids.into_iter().map(|id| (choice, id)));
        }
        "-x" | "--exclude" | "--excludepkgs" => {
            let names = list(needed());
            args.excludes.extend(names);
        }
        "--setopt" => {
            let text = needed();
            let (name, value) = text.split_once('=').unwrap_or((&text, ""));
            args.settings.push((name.to_owned(), value.to_owned()));
        }
        "--installroot" => args.root = Some(needed()),
        "--releasever" => args.release = Some(needed()),
        "--version" => args.flags.push(("--version".to_owned(), String::new())),
        "-h" | "--help" | "--help-cmd" => return Err(UsageError::NotSimulated(name.to_owned())),
        "-c" | "--config" | "--forcearch" | "--repofrompath" | "--security" | "--advisory"
        | "--bugfix" | "--destdir" | "--skip-unavailable" => {
            return Err(UsageError::NotSimulated(name.to_owned()));
        }
        name => {
            let find = |options: &[(&str, bool)]| {
                let found = options.iter().find(|(one, _)| *one == name);
                found.map(|(_, takes)| *takes)
            };
            if let Some(takes) = find(WITHOUT_EFFECT) {
                if takes {
                    drop(needed());
                }
                return Ok(());
            }
            let Some(takes) = find(OF_COMMANDS) else {
                return Err(UsageError::Unknown(name.to_owned()));
            };
            let value = if takes { needed() } else { String::new() };
            args.flags.push((name.to_owned(), value));
        }
    }
    Ok(())
}

/// The cache policy for repository metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CachePolicy {
    /// Use cached metadata until it expires.
    Good,
    /// Always refresh the metadata.
    New,
}
