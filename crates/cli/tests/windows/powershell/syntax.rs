//! Uses PowerShell's parser to check that the scripts are compatible with Windows PowerShell 5.1.

use std::collections::BTreeMap;
use std::io::{Seek as _, Write as _};

/// Returns the findings of `syntax.ps1`.
fn problems(scripts: &BTreeMap<&str, String>) -> String {
    let mut input = tempfile::tempfile().unwrap();
    input
        .write_all(&serde_json::to_vec(scripts).unwrap())
        .unwrap();
    input.rewind().unwrap();
    let check = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/windows/powershell/syntax.ps1"
    );
    let output = std::process::Command::new(crate::powershell::stand_in::pwsh())
        .args(["-NoProfile", "-NonInteractive", "-File", check])
        .env("HOME", env!("CARGO_TARGET_TMPDIR"))
        .env("POWERSHELL_TELEMETRY_OPTOUT", "1")
        .env("DOTNET_SYSTEM_GLOBALIZATION_INVARIANT", "1")
        .stdin(input)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
#[ignore = "needs PowerShell: run `./dev powershell`"]
fn scripts_are_compatible_with_powershell_5() {
    let scripts = configurer::windows::scripts().map(|script| (script.name, script.text()));

    assert_eq!(problems(&scripts.collect()), "");
}

#[test]
#[ignore = "needs PowerShell: run `./dev powershell`"]
fn detects_constructs_that_fail_in_powershell_5() {
    let texts = [
        "a && b",
        "a || b",
        "a &",
        "$a ? 1 : 2",
        "$a ?? 1",
        "$a ??= 1",
        "${a}?.b",
        "${a}?[0]",
        "end { } clean { }",
        "0b101",
        "1u",
        "\"`u{e4}\"",
        "$IsWindows",
        "ConvertFrom-Json -AsHashtable",
        "function F { }; param($a)",
        "$OutputEncoding = 1",
        "a.exe 2>&1",
        "function F { $ErrorActionPreference = 'Continue' }; a.exe 2>$null",
        "if (",
    ];

    let found = problems(&texts.map(|text| (text, text.to_owned())).into());

    for text in texts {
        let is_about = |line: &str| line.starts_with(&format!("{text}: "));
        assert!(found.lines().any(is_about), "{text}\n{found}");
    }
}
