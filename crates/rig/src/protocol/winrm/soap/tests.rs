//! Tests for encoding requests, and for decoding valid and malformed responses.

use proptest::prelude::*;

use super::*;

const RECEIVED: &str = r#"<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:rsp="http://schemas.microsoft.com/wbem/wsman/1/windows/shell"><s:Header/><s:Body><rsp:ReceiveResponse><rsp:Stream Name="stdout" CommandId="C">aGVs</rsp:Stream><rsp:Stream Name="stdout" CommandId="C">bG8=</rsp:Stream><rsp:Stream Name="stderr" CommandId="C">
 b29w
 cw==
</rsp:Stream><rsp:Stream Name="stdout" CommandId="C" End="true"></rsp:Stream><rsp:CommandState CommandId="C" State="http://schemas.microsoft.com/wbem/wsman/1/windows/shell/CommandState/Done"><rsp:ExitCode>3221225786</rsp:ExitCode></rsp:CommandState></rsp:ReceiveResponse></s:Body></s:Envelope>"#;

const FAULT: &str = r#"<s:Envelope xmlns:s="http://www.w3.org/2003/05/soap-envelope" xmlns:w="http://schemas.dmtf.org/wbem/wsman/1/wsman.xsd"><s:Body><s:Fault><s:Code><s:Value>s:Receiver</s:Value><s:Subcode><s:Value>w:TimedOut</s:Value></s:Subcode></s:Code><s:Reason><s:Text xml:lang="en-US">The operation cannot be completed. </s:Text></s:Reason><s:Detail><f:WSManFault xmlns:f="http://schemas.microsoft.com/wbem/wsman/1/wsmanfault" Code="2150858793" Machine="win-1"><f:Message>The WS-Management service cannot complete
the operation. </f:Message></f:WSManFault></s:Detail></s:Fault></s:Body></s:Envelope>"#;

#[test]
fn options_and_selectors_are_in_the_header() {
    let envelopes = Envelopes::new("http://win-1:5985/wsman".to_owned());
    let line = r#"cmd /c "a && b" <x>"#;

    let text = envelopes.write(
        Request::Command { shell: "S", line },
        Duration::from_secs(60),
    );

    let document = Document::parse(&text).unwrap();
    let header = find(document.root(), "Header").unwrap();
    let option = |name: &str| {
        let mut options = header.descendants();
        options
            .find(|one| one.attribute("Name") == Some(name))
            .map(text_of)
    };
    assert_eq!(option("WINRS_CONSOLEMODE_STDIN").as_deref(), Some("FALSE"));
    assert_eq!(option("ShellId").as_deref(), Some("S"));
    assert_eq!(text_of(find(document.root(), "Command").unwrap()), line);
}

#[test]
fn parses_output_and_exit_code() {
    let output = output_of(RECEIVED).unwrap();

    let expected = Output {
        stdout: b"hello".to_vec(),
        stderr: b"oops".to_vec(),
        // The Windows exit code of a program terminated by Ctrl-C.
        status: Some(0xc000_013a),
    };
    assert_eq!(output, expected);
    let negative = RECEIVED.replace("3221225786", "-1");
    assert_eq!(output_of(&negative).unwrap().status, Some(u32::MAX));
}

#[test]
fn a_running_command_has_no_exit_code() {
    let running = RECEIVED.replace("CommandState/Done", "CommandState/Running");

    assert_eq!(output_of(&running).unwrap().status, None);
}

#[test]
fn a_finished_command_without_an_exit_code_is_an_error() {
    let (before, rest) = RECEIVED.split_once("<rsp:ExitCode>").unwrap();
    let (_, after) = rest.split_once("</rsp:ExitCode>").unwrap();

    assert!(output_of(&format!("{before}{after}")).is_err());
}

#[test]
fn parses_the_code_and_message_of_a_fault() {
    let fault = Fault::read(FAULT).unwrap();

    assert!(fault.is_timeout() && !fault.is_quota() && !fault.is_gone());
    assert_eq!(
        fault.to_string(),
        "The WS-Management service cannot complete the operation. (code 2150858793)"
    );
    assert_eq!(Fault::read(RECEIVED), None);
}

#[test]
fn message_ids_are_random_uuids() {
    let (one, other) = (new_id(), new_id());

    assert_ne!(one, other);
    let is_fourth = one.len() == 41 && &one[19..20] == "4";
    assert!(
        is_fourth && matches!(&one[24..25], "8" | "9" | "A" | "B"),
        "{one}"
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(500))]

    #[test]
    fn malformed_responses_do_not_panic(
        text in prop_oneof![Just(RECEIVED), Just(FAULT)],
        from in 0_usize..1200,
        length in 0_usize..40,
        junk in "[<>&;=\"/ -~\u{e9}]{0,8}",
    ) {
        let at = |wanted: usize| {
            (0..=wanted.min(text.len())).rev().find(|at| text.is_char_boundary(*at)).unwrap()
        };
        let text = format!("{}{junk}{}", &text[..at(from)], &text[at(from + length)..]);
        let _ = (shell_of(&text), command_of(&text), output_of(&text), Fault::read(&text));
    }

    #[test]
    fn command_lines_round_trip_through_xml(line in "\\PC{0,40}") {
        let request = Request::Command { shell: "S", line: &line };
        let text = Envelopes::new(String::new()).write(request, Duration::from_secs(1));
        let document = Document::parse(&text).unwrap();
        let command = find(document.root(), "Command").unwrap();
        prop_assert_eq!(command.text().unwrap_or_default(), line);
    }
}
