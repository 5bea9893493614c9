//! The login shells, cmd.exe and PowerShell, and their command lines.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::BoxFuture;
use serde_json::Value;

use crate::call::Call;
use crate::{json, program, script};

/// PowerShell's startup time.
const START: Duration = Duration::from_millis(700);

/// Runs a Windows program by name, and returns its exit status.
pub(crate) async fn start(call: &mut Call, image: &str) -> u32 {
    match image {
        "cmd.exe" => {
            let line = call.arguments.iter().skip(1).cloned().collect::<Vec<_>>();
            cmd(call, &line.join(" ")).await
        }
        "powershell.exe" => power_shell(call).await,
        _ => {
            let words = call.arguments.clone();
            let name = image.trim_end_matches(".exe");
            match program::run(call, name, &words).await {
                Some(status) => status,
                None => call.not_simulated(image, "the program").await,
            }
        }
    }
}

/// Runs a cmd.exe command line. Only a single program without operators is supported.
fn cmd<'a>(call: &'a mut Call, line: &'a str) -> BoxFuture<'a, u32> {
    Box::pin(async move {
        let words = program::words(line);
        let Some((name, rest)) = words.split_first() else {
            return 0;
        };
        let plain = name.to_lowercase();
        let plain = plain.trim_end_matches(".exe");
        if plain == "powershell" {
            call.arguments = rest.to_vec();
            return power_shell(call).await;
        }
        match program::run(call, plain, rest).await {
            Some(status) => status,
            None => {
                call.complain(format!(
                    "'{name}' is not recognized as an internal or external command,\r\noperable program \
                     or batch file.\r"
                ))
                .await;
                1
            }
        }
    })
}

/// Runs PowerShell with a command line.
async fn power_shell(call: &mut Call) -> u32 {
    tokio::time::sleep(START).await;
    let mut words = std::mem::take(&mut call.arguments).into_iter();
    while let Some(word) = words.next() {
        match word.to_lowercase().as_str() {
            "-nologo" | "-noprofile" | "-noninteractive" => {}
            "-executionpolicy" | "-inputformat" | "-outputformat" => {
                words.next();
            }
            "-encodedcommand" => {
                let text = decoded(&words.next().unwrap_or_default());
                if let Some(word) = words.next() {
                    let what = format!("`{word}` after an encoded command");
                    return call.not_simulated("powershell.exe", &what).await;
                }
                if text == decoded(&rig::windows::encoded(&rig::windows::START.text())) {
                    return take_script(call).await;
                }
                call.writes_xml = true;
                return program::text(call, &text).await;
            }
            "-c" | "-command" => {
                let line = words.collect::<Vec<_>>().join(" ");
                // If PowerShell is the login shell, launchpad's command starts a nested PowerShell.
                return match line.strip_prefix("powershell.exe ") {
                    Some(rest) => {
                        let before_exit = rest.strip_suffix("; exit $LASTEXITCODE");
                        call.arguments = program::words(before_exit.unwrap_or(rest));
                        let status = Box::pin(power_shell(call)).await;
                        // Without `exit`, PowerShell reports only whether its last command succeeded.
                        before_exit.map_or(status.min(1), |_| status)
                    }
                    None => program::text(call, &line).await,
                };
            }
            other => {
                let what = format!("the option {other}");
                return call.not_simulated("powershell.exe", &what).await;
            }
        }
    }
    call.not_simulated("powershell.exe", "a session without a command")
        .await
}

fn decoded(text: &str) -> String {
    String::from_utf16le_lossy(&STANDARD.decode(text).unwrap_or_default())
}

/// Simulates `start.ps1`, which reads a script from stdin and runs it.
async fn take_script(call: &mut Call) -> u32 {
    let mark = call.stdin.read_line().await.unwrap_or_default();
    let mark = String::from_utf8_lossy(&mark).trim().to_owned();
    call.receipt = Some(format!("\u{6}{mark}+"));
    let text = call.next_chunk().await.unwrap_or_default();
    let with = call.next_chunk().await.unwrap_or_default();
    let with = match json::parse(&String::from_utf8_lossy(&with)) {
        Ok(with) => with,
        Err(said) => {
            call.complain(said).await;
            return 1;
        }
    };
    let strings = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let arguments = with["arguments"].as_array().into_iter().flatten();
    call.arguments = arguments.map(strings).collect();
    let environment = with["environment"].as_object().into_iter().flatten();
    call.environment = environment
        .map(|(name, value)| (name.clone(), strings(value)))
        .collect();
    call.say(format!("{mark} {}", call.pid.0)).await;
    call.complain(&mark).await;
    let text = String::from_utf8_lossy(&text).into_owned();
    match script::run(call, &text).await {
        Ok(status) => status,
        Err(said) => {
            call.complain(said).await;
            1
        }
    }
}
