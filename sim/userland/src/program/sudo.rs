//! The options and error messages of `sudo`, for both sudo.ws 1.9 and sudo-rs 0.2.13 (Ubuntu 26.04).
//! The `privilege` module evaluates the sudoers rules.
//!
//! The sudo-rs messages were recorded from the published sudo-rs 0.2.13 (`testing/conformance`, state `uutils`).

use fleet::host::SudoRequirement;
use futures_util::future::BoxFuture;
use sha_crypt::{PasswordVerifier as _, ShaCrypt};

use super::privilege::{
    RunAs, SECURE_PATH, SudoFlavor, Verdict, become_user, complain_of_command, judge,
};
use super::{Invocation, Program};

pub(crate) const PROGRAMS: &[Program] = &[
    Program {
        name: "sudo",
        run: |invocation| run(invocation, SudoFlavor::Ws),
    },
    Program {
        name: "sudo-rs",
        run: |invocation| run(invocation, SudoFlavor::Rs),
    },
];

const USAGE: &str = "\
usage: sudo -h | -K | -k | -V
usage: sudo [-ABbknS] [-p prompt] [-D directory] [-g group] [-u user] [-i | -s] [command [arg ...]]
usage: sudo -v [-ABknS] [-p prompt] [-g group] [-u user]
usage: sudo -l [-ABknS] [-p prompt] [-U user] [-g group] [-u user] [command [arg ...]]
usage: sudo -e [-ABknS] [-p prompt] [-D directory] [-g group] [-u user] file ...
";

/// The error that sudo-rs prints if no action is given.
const ACTIONS: &str = "expected one of these actions: --help, --version, --remove-timestamp, --validate, --list, \
                       --edit, --login, --shell, a command as a positional argument, --reset-timestamp";

/// Options of sudo-rs that are not simulated. Grouped options and `--name=value` are detected separately.
const UNSUPPORTED: &[&str] = &[
    "-A", "-B", "-b", "-K", "-D", "-g", "-U", "-e", "-s", "-h", "--help", "--shell", "--edit",
];

/// Maximum number of password attempts: the default of `passwd_tries`.
const ATTEMPTS: usize = 3;

/// The parsed command line.
#[derive(Debug, Default)]
struct Call {
    never_asks: bool,
    /// Whether a password is read from standard input.
    reads_input: bool,
    prompt: Option<String>,
    /// `-E` or `--preserve-env`, as spelled on the command line.
    preserve_env: Option<String>,
    target: String,
    logs_in: bool,
    validates: bool,
    lists: bool,
    command: Vec<String>,
}

fn run(invocation: &mut Invocation, flavor: SudoFlavor) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("sudo")).await;
        let call = match read(invocation, flavor) {
            Ok(call) => call,
            Err(status) => return status,
        };
        if call.command.is_empty() && !call.validates && !call.logs_in && !call.lists {
            match flavor {
                SudoFlavor::Ws => invocation.complain("usage: sudo -h | -K | -k | -V\n"),
                SudoFlavor::Rs => invocation.print_error(&format!("{ACTIONS}\n{USAGE}")),
            }
            return 1;
        }
        let mut verdict = verdict(invocation, flavor, &call);
        // sudo-rs reads its rules first; sudo.ws reveals them only to an authenticated user.
        let asks = match flavor {
            SudoFlavor::Ws => !matches!(verdict, Verdict::Free | Verdict::WithoutTerminal),
            SudoFlavor::Rs => verdict == Verdict::WithPassword,
        };
        if asks && call.reads_input && !call.never_asks {
            if !authenticate(invocation, flavor, &call).await {
                return 1;
            }
            if verdict == Verdict::NotInSudoers {
                let user = invocation.credentials.user.clone();
                invocation.complain(&format!("{user} is not in the sudoers file."));
                return 1;
            }
            if verdict == Verdict::WithPassword {
                verdict = Verdict::Free;
            }
        }
        if let Some(status) = refuse(invocation, flavor, &call, verdict) {
            return status;
        }
        if call.lists {
            return list(invocation, flavor, &call);
        }
        if call.validates {
            return 0;
        }
        if let Some(name) = call.command.first().filter(|_| !call.logs_in)
            && find(invocation, name).is_none()
        {
            complain_of_command(invocation, flavor, name);
            return 1;
        }
        let mut keeps = call.preserve_env.is_some();
        if let (SudoFlavor::Rs, Some(option)) = (flavor, &call.preserve_env)
            && !option.contains('=')
        {
            invocation.complain(&format!(
                "sudo: preserving the entire environment is not supported, '{option}' is ignored"
            ));
            keeps = false;
        }
        let transition = RunAs {
            flavor,
            target: call.target,
            keeps,
            logs_in: call.logs_in,
            command: call.command,
        };
        become_user(invocation, transition).await
    })
}

/// Parses the arguments. Returns `Err` with the exit status if sudo should exit immediately.
fn read(invocation: &mut Invocation, flavor: SudoFlavor) -> Result<Call, u8> {
    let mut call = Call {
        target: "root".to_owned(),
        ..Call::default()
    };
    let mut words = invocation.arguments.clone().into_iter().peekable();
    while let Some(word) = words.next_if(|word| word.len() > 1 && word.starts_with('-')) {
        match word.as_str() {
            "--" => break,
            "-n" | "--non-interactive" => call.never_asks = true,
            "-E" | "--preserve-env" => call.preserve_env = Some(word),
            "-H" | "--set-home" | "-k" => {}
            "-S" | "--stdin" => call.reads_input = true,
            "-p" | "--prompt" => call.prompt = words.next(),
            "-i" | "--login" => call.logs_in = true,
            "-v" | "--validate" => call.validates = true,
            "-l" | "--list" => call.lists = true,
            "-V" | "--version" if flavor == SudoFlavor::Rs => {
                invocation.print("sudo-rs 0.2.13-0ubuntu1\n");
                return Err(0);
            }
            "-u" | "--user" => match words.next() {
                Some(name) => call.target = name,
                None if flavor == SudoFlavor::Rs => {
                    let option = if word == "-u" { "-u" } else { "--user" };
                    return Err(misused(
                        invocation,
                        &format!("'{option}' expects an argument"),
                    ));
                }
                None => {}
            },
            _ => match word.strip_prefix("--user=") {
                Some(name) => name.clone_into(&mut call.target),
                None => return Err(strange(invocation, flavor, &word)),
            },
        }
    }
    call.command = words.collect();
    Ok(call)
}

/// Prompts for the user's password and reads it from stdin. Returns whether authentication succeeded.
async fn authenticate(invocation: &mut Invocation, flavor: SudoFlavor, call: &Call) -> bool {
    let user = invocation.credentials.user.clone();
    let prompt = match (flavor, &call.prompt) {
        (SudoFlavor::Ws, Some(prompt)) => prompt.clone(),
        (SudoFlavor::Ws, None) => format!("[sudo] password for {user}: "),
        (SudoFlavor::Rs, prompt) => {
            let prompt = prompt.as_deref().unwrap_or("authenticate");
            format!("[sudo: {prompt}] Password: ")
        }
    };
    let shadow = invocation.host(|host| host.files.text("/etc/shadow"));
    let shadow = shadow.unwrap_or_default();
    let mut entries = shadow.lines().filter_map(|line| line.split_once(':'));
    let entry = entries.find(|(name, _)| *name == user);
    let hash = entry.and_then(|(_, rest)| rest.split(':').next());
    let mut failures = 0;
    while failures < ATTEMPTS {
        if failures > 0 {
            invocation.complain(match flavor {
                SudoFlavor::Ws => "Sorry, try again.",
                SudoFlavor::Rs => "sudo: Authentication failed, try again.",
            });
        }
        invocation.print_error(&prompt);
        invocation.flush().await;
        let line = invocation.stdin.read_line().await.unwrap_or_default();
        if line.is_empty() {
            invocation.complain("\nsudo: no password was provided");
            break;
        }
        let password = line.strip_suffix(b"\n").unwrap_or(&line);
        if hash.is_some_and(|hash| ShaCrypt::default().verify_password(password, hash).is_ok()) {
            return true;
        }
        failures += 1;
    }
    invocation.complain(&match failures {
        0 => "sudo: a password is required".to_owned(),
        1 => "sudo: 1 incorrect password attempt".to_owned(),
        _ => format!("sudo: {failures} incorrect password attempts"),
    });
    false
}

/// Looks up a program in `SECURE_PATH`.
fn find(invocation: &Invocation, name: &str) -> Option<String> {
    invocation.find_program_in(Some(SECURE_PATH), name)
}

/// Reports an option as invalid or not simulated.
fn strange(invocation: &mut Invocation, flavor: SudoFlavor, word: &str) -> u8 {
    let is_group = !word.starts_with("--") && word.len() > 2;
    if flavor == SudoFlavor::Ws || is_group || UNSUPPORTED.contains(&word) || word.contains('=') {
        return invocation.not_simulated(&format!("option {word}"));
    }
    misused(invocation, "invalid option provided")
}

fn misused(invocation: &mut Invocation, what: &str) -> u8 {
    invocation.print_error(&format!("{what}\n{USAGE}"));
    1
}

/// Checks a call against the sudoers rules and any host-wide password or terminal requirement.
fn verdict(invocation: &mut Invocation, flavor: SudoFlavor, call: &Call) -> Verdict {
    let program = call.command.first();
    let program = program.and_then(|name| find(invocation, name));
    let program = program.unwrap_or_default();
    let who = invocation.credentials.clone();
    let requirement = invocation
        .host(|host| host.sudo_requires)
        .filter(|_| who.uid != 0);
    match (requirement, flavor) {
        (Some(SudoRequirement::Terminal), SudoFlavor::Ws) => Verdict::WithoutTerminal,
        (Some(SudoRequirement::Terminal), SudoFlavor::Rs) => {
            // sudo-rs does not support `requiretty`: it warns and continues.
            invocation.complain(
                "/etc/sudoers:1:10: unknown setting: 'requiretty'\nDefaults requiretty\n         ^~~~~~~~~~",
            );
            invocation.host(|host| judge(&host.files, &who, &program))
        }
        (Some(SudoRequirement::Password), _) => Verdict::WithPassword,
        (None, _) => invocation.host(|host| judge(&host.files, &who, &program)),
    }
}

/// If the call is denied, prints the error and returns the exit status.
fn refuse(
    invocation: &mut Invocation,
    flavor: SudoFlavor,
    call: &Call,
    verdict: Verdict,
) -> Option<u8> {
    let user = invocation.credentials.user.clone();
    let name = invocation.host(|host| host.host_name().to_owned());
    // sudo-rs allows `-l` and `-v` for any user who has at least one rule.
    let wants_little = flavor == SudoFlavor::Rs && (call.lists || call.validates);
    let diagnostic = match (flavor, verdict) {
        (_, Verdict::Free) => return None,
        (SudoFlavor::Rs, Verdict::Refused) if wants_little => return None,
        (SudoFlavor::Rs, Verdict::NotInSudoers) if call.lists => {
            format!("sudo: Sorry, user {user} may not run sudo on {name}.")
        }
        (SudoFlavor::Rs, Verdict::NotInSudoers | Verdict::Refused) => {
            format!("sudo: I'm sorry {user}. I'm afraid I can't do that")
        }
        (SudoFlavor::Rs, Verdict::WithPassword | Verdict::WithoutTerminal) => match call.never_asks {
            true => "sudo: interactive authentication is required".to_owned(),
            false => "sudo: A terminal is required to authenticate".to_owned(),
        },
        (SudoFlavor::Ws, Verdict::WithoutTerminal) => {
            "sudo: sorry, you must have a tty to run sudo".to_owned()
        }
        (SudoFlavor::Ws, _) if call.lists && call.command.is_empty() => {
            return Some(invocation.not_simulated("-l for a user with limited rights"));
        }
        (SudoFlavor::Ws, _) if call.never_asks => "sudo: a password is required".to_owned(),
        (SudoFlavor::Ws, Verdict::WithPassword | Verdict::NotInSudoers) => {
            "sudo: a terminal is required to read the password; either use the -S option to read from \
             standard input or configure an askpass helper\nsudo: a password is required"
                .to_owned()
        }
        (SudoFlavor::Ws, Verdict::Refused) => {
            let (words, target) = (call.command.join(" "), &call.target);
            format!("Sorry, user {user} is not allowed to execute '{words}' as {target} on {name}.")
        }
    };
    invocation.complain(&diagnostic);
    Some(1)
}

/// `sudo -l`: prints the user's privileges according to `judge`, or the full path of the given command.
fn list(invocation: &mut Invocation, flavor: SudoFlavor, call: &Call) -> u8 {
    if let Some(name) = call.command.first() {
        if flavor == SudoFlavor::Ws {
            return invocation.not_simulated("-l with a command");
        }
        let Some(path) = find(invocation, name) else {
            invocation.complain(&format!("sudo: '{name}': command not found"));
            return 1;
        };
        let words = [std::slice::from_ref(&path), &call.command[1..]].concat();
        invocation.print(&format!("{}\n", words.join(" ")));
        return 0;
    }
    let who = invocation.credentials.clone();
    let (name, is_free) = invocation.host(|host| {
        let is_free = judge(&host.files, &who, "/") == Verdict::Free;
        (host.host_name().to_owned(), is_free)
    });
    if !is_free {
        return invocation.not_simulated("-l for a user with limited rights");
    }
    let user = &who.user;
    let defaults = match flavor {
        SudoFlavor::Ws => format!(
            "Matching Defaults entries for {user} on {name}:\n    env_reset, mail_badpass,\n    \
             secure_path=/usr/local/sbin\\:/usr/local/bin\\:/usr/sbin\\:/usr/bin\\:/sbin\\:/bin,\n    \
             use_pty\n\n"
        ),
        SudoFlavor::Rs => String::new(),
    };
    invocation.print(&format!(
        "{defaults}User {user} may run the following commands on {name}:\n    (ALL) NOPASSWD: ALL\n"
    ));
    0
}
