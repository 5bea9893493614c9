//! The few programs and cmdlets that are supported in user commands.

use fleet::files::Credentials;
use fleet::process::ProcessExit;
use fleet::stream::pipe;
use fleet::windows::{ENGINE_PROGRAMS, path_of};

use crate::call::Call;

/// Splits a command line at spaces, respecting single and double quotes.
pub(crate) fn words(line: &str) -> Vec<String> {
    let (mut words, mut word, mut quote, mut has_begun) = (Vec::new(), String::new(), None, false);
    let mut letters = line.chars().peekable();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            // Go and C programs treat an escaped quote as a literal character.
            (_, '\\') if letters.peek() == Some(&'"') => {
                word.extend(letters.next());
            }
            (Some(open), letter) if letter == open => quote = None,
            (None, '"' | '\'') => {
                quote = Some(letter);
                has_begun = true;
            }
            (None, ' ') => {
                if has_begun {
                    words.push(std::mem::take(&mut word));
                }
                has_begun = false;
            }
            (_, letter) => {
                word.push(letter);
                has_begun = true;
            }
        }
    }
    if has_begun {
        words.push(word);
    }
    words
}

/// Runs simple PowerShell commands, separated by newlines or semicolons.
pub(crate) async fn text(call: &mut Call, text: &str) -> u32 {
    let mut status = 0;
    for line in text.split(['\n', ';']) {
        let words = words(line.trim().trim_start_matches("& "));
        let Some((name, rest)) = words.split_first() else {
            continue;
        };
        let plain = name.to_lowercase();
        if plain == "exit" {
            return rest
                .first()
                .and_then(|code| code.parse().ok())
                .unwrap_or(status);
        }
        if line.contains(['|', '$', '(', '{']) {
            return call.not_simulated("powershell.exe", line).await;
        }
        status = match run(call, plain.trim_end_matches(".exe"), rest).await {
            Some(status) => status,
            None => not_recognized(call, name).await,
        };
    }
    status
}

/// Prints PowerShell's error for an unknown command, and returns exit status 1.
pub(crate) async fn not_recognized(call: &Call, name: &str) -> u32 {
    call.report("Error", &format!(
        "{name} : The term '{name}' is not recognized as the name of a cmdlet, function, script file, or \
         operable program."
    ))
    .await;
    1
}

/// Runs a program or cmdlet by its lowercase name. Returns `None` if it does not exist.
pub(crate) async fn run(call: &mut Call, name: &str, words: &[String]) -> Option<u32> {
    let first = words.first().map_or("", String::as_str);
    let first = match first.to_lowercase().as_str() {
        "-path" | "-literalpath" | "-name" => words.get(1).map_or("", String::as_str),
        _ => first,
    };
    match name {
        "hostname" => call.say(call.on_host(|host| host.name.clone())).await,
        "whoami" => {
            let host = call.on_host(|host| host.name.to_lowercase());
            call.say(format!("{host}\\{}", call.user().to_lowercase()))
                .await;
        }
        "echo" | "write-output" => call.say(words.join(" ")).await,
        "write-warning" => call.report("warning", first).await,
        "type" | "cat" | "get-content" => match call.read(first) {
            // The client may be gone.
            Some(content) => drop(call.stdout.write_content(&content).await),
            None => {
                let path = path_of(&call.place(first));
                call.report(
                    "Error",
                    &format!("Cannot find path '{path}' because it does not exist."),
                )
                .await;
                return Some(1);
            }
        },
        "dir" | "ls" | "get-childitem" => {
            let place = call.place(first);
            let names = call.on_host(|host| host.files.list(&place, &Credentials::root()));
            for name in names.unwrap_or_default() {
                call.say(name).await;
            }
        }
        "mkdir" => {
            let place = call.place(first);
            let made = call.change_files(|files, now| {
                files.make_dirs(&place, 0o755, &Credentials::root(), now)
            });
            return Some(u32::from(made.is_err()));
        }
        "get-service" => return Some(show_service(call, first).await),
        "engine-control" => return Some(crate::engine_control::run(call, words).await),
        "docker" => return docker(call, words).await,
        _ => return None,
    }
    Some(0)
}

async fn show_service(call: &Call, name: &str) -> u32 {
    let found = call.windows(|windows| {
        let mut services = windows.services.iter();
        let found = services.find(|(known, _)| known.eq_ignore_ascii_case(name));
        found.map(|(known, service)| (known.clone(), service.clone()))
    });
    let Some((name, service)) = found else {
        call.report(
            "Error",
            &format!("Get-Service : Cannot find any service with service name '{name}'."),
        )
        .await;
        return 1;
    };
    let state = if service.is_running {
        "Running"
    } else {
        "Stopped"
    };
    call.say(format!(
        "\nStatus   Name               DisplayName\n------   ----               -----------\n{state:<8} \
         {name:<18} {}\n",
        service.display_name
    ))
    .await;
    0
}

/// Runs the same Docker CLI as on Linux hosts, and forwards the rest of stdin to it.
async fn docker(call: &mut Call, words: &[String]) -> Option<u32> {
    let place = call.place(&format!("{ENGINE_PROGRAMS}\\docker.exe"));
    if !call.on_host(|host| host.files.exists(&place)) {
        return None;
    }
    let arguments = std::iter::once("docker".to_owned()).chain(words.iter().cloned());
    let mut launch = call.launch(place, arguments.collect());
    let (to, from) = pipe();
    launch.stdin = from;
    let child = launch.start();
    let feed = async {
        while let Some(piece) = call.next_chunk().await {
            if to.write(&piece).await.is_err() {
                break;
            }
        }
        drop(to);
        std::future::pending::<()>().await;
    };
    let (ended, owed) = tokio::select! {
        ended = child.wait() => ended,
        () = feed => return Some(1),
    };
    tokio::time::sleep(owed).await;
    Some(match ended {
        ProcessExit::Code(code) => code.into(),
        ProcessExit::Long(code) => code,
        ProcessExit::Signal(_) => 1,
    })
}
