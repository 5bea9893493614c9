//! Tests with the vectors of MS-NLMP 4.2.4, and with malformed messages.

use proptest::prelude::*;

use super::*;

/// The server and client challenges of the test vectors.
const SERVER: [u8; 8] = [0x01, 0x23, 0x45, 0x67, 0x89, 0xab, 0xcd, 0xef];
const CLIENT: [u8; 8] = [0xaa; 8];

fn account() -> Account {
    Account::parse("Domain\\User", SecretString::from("Password"))
}

fn pair(kind: u16, value: &[u8]) -> Vec<u8> {
    let length = u16::try_from(value.len()).unwrap();
    [&kind.to_le_bytes(), &length.to_le_bytes(), value].concat()
}

fn names() -> Vec<u8> {
    [
        pair(2, &utf16("Domain")),
        pair(1, &utf16("Server")),
        vec![0; 4],
    ]
    .concat()
}

/// Builds a CHALLENGE message with the given target information.
fn challenge(flags: u32, target: &[u8]) -> Vec<u8> {
    let mut message = b"NTLMSSP\0\x02\0\0\0".to_vec();
    message.extend_from_slice(&[0; 8]);
    message.extend_from_slice(&flags.to_le_bytes());
    message.extend_from_slice(&SERVER);
    message.extend_from_slice(&[0; 8]);
    let length = u16::try_from(target.len()).unwrap().to_le_bytes();
    message.extend_from_slice(&[length, length].concat());
    message.extend_from_slice(&56_u32.to_le_bytes());
    message.extend_from_slice(&VERSION);
    message.extend_from_slice(target);
    message
}

#[test]
fn keys_and_responses_match_the_test_vectors() {
    let key = account().key();
    let response = response(&key, SERVER, CLIENT, 0, &names());
    let mut sealed = [0x55; 16];
    rc4(&response.session_key).apply_keystream(&mut sealed);

    assert_eq!(hex::encode(*key), "0c868a403bfd7a93a3001ef22ef02e3f");
    assert_eq!(
        hex::encode(&response.proof[..16]),
        "68cd0ab851e51c96aabc927bebef6a1c"
    );
    assert_eq!(
        hex::encode(*response.session_key),
        "8de40ccadbc14a82f15cb0ad0de95ca3"
    );
    assert_eq!(hex::encode(sealed), "c5dad2544fc9799094ce1ce90bc9d03e");
    let old = lm_response(&key, SERVER, CLIENT);
    assert_eq!(
        hex::encode(&old),
        "86c35097ac9cec102554764a57cccc19aaaaaaaaaaaaaaaa"
    );
}

#[test]
fn sealed_messages_match_the_test_vectors() {
    let mut seal = Seal::of_client(&[0x55; 16]);
    let mut text = utf16("Plaintext");

    let signature = seal.seal(&mut text);

    assert_eq!(hex::encode(&text), "54e50165bf1936dc996020c1811b0f06fb5f");
    assert_eq!(hex::encode(signature), "010000007fb38ec5c55d497600000000");
}

#[test]
fn rejects_a_message_with_an_invalid_signature() {
    let mut seal = Seal::of_client(&[0x55; 16]);

    assert_eq!(seal.open(&[0; 16], &mut [1, 2, 3]), Err(SealError));
}

#[test]
fn a_login_is_bound_to_its_service_and_channel() {
    let time = 133_000_000_000_000_000_u64;
    let target = [pair(7, &time.to_le_bytes()), names()].concat();
    let second = challenge(flags::REQUIRED, &target);
    let nonces = Nonces {
        client_challenge: CLIENT,
        session_key: Zeroizing::new([0x55; 16]),
        time: 0,
    };
    let binding = Binding {
        service: "HTTP/win-1",
        channel: Some([7; 16]),
    };
    let parsed = Challenge::parse(&second).unwrap();

    let login = authenticate(
        &account(),
        &parsed,
        binding,
        &nonces,
        (&negotiate(), &second),
    );

    let message = login.message;
    let response = field(&message, 20).unwrap();
    let pairs = Pairs::parse(&response[44..]).unwrap();
    assert_eq!(pairs.time(), Some(time));
    let bytes = pairs.bound(Binding::default());
    let has = |wanted: &[u8]| bytes.windows(wanted.len()).any(|one| one == wanted);
    assert!(has(&pair(10, &[7; 16])) && has(&pair(9, &utf16("HTTP/win-1"))));
    assert!(has(&pair(6, &[2, 0, 0, 0])));
    assert_eq!(field(&message, 12), Some(&[0; 24][..]));
    assert_eq!(field(&message, 36), Some(&utf16("User")[..]));
    assert_ne!(message[MIC_OFFSET..MIC_OFFSET + 16], [0; 16]);
}

#[test]
fn rejects_a_challenge_without_the_required_security_flags() {
    for missing in [flags::KEY_128, flags::EXTENDED_SECURITY, flags::SEAL] {
        let message = challenge(flags::REQUIRED & !missing, &names());

        assert_eq!(Challenge::parse(&message), Err(ChallengeError::Weak));
    }
}

#[test]
fn parses_windows_user_name_formats() {
    let read = |name: &str| {
        let account = Account::parse(name, SecretString::from(""));
        (account.domain, account.user)
    };
    let pair = |domain: &str, user: &str| (domain.to_owned(), user.to_owned());

    assert_eq!(read("CORP\\anna"), pair("CORP", "anna"));
    assert_eq!(read("anna@corp.example"), pair("", "anna@corp.example"));
    assert_eq!(read(".\\anna"), pair("", "anna"));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn malformed_challenges_do_not_panic(
        flags in prop_oneof![Just(flags::REQUIRED), any::<u32>()],
        target in prop::collection::vec(any::<u8>(), 0..64),
        cut in 0_usize..128,
        at in 12_usize..56,
        byte: u8,
    ) {
        let mut message = challenge(flags, &target);
        message[at] = byte;
        message.truncate(cut);
        let _ = Challenge::parse(&message);
    }
}
