//! Tests what a plan says about each defect of the certificate for MKE, and that MSR gets the same checks.

use fake_mke::quirk::Quirk;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    SanType,
};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use crate::site::{Site, assert_has, settle};
use crate::*;

const VALID: [i32; 2] = [2020, 2090];
const EXPIRED: [i32; 2] = [2020, 2021];

/// A certificate and its key in PEM format, and its signer.
struct Issued {
    certificate: String,
    key: String,
    issuer: Issuer<'static, KeyPair>,
}

fn server([from, until]: [i32; 2]) -> CertificateParams {
    let mut params = CertificateParams::new(["10.77.1.1".to_owned()]).unwrap();
    params.not_before = rcgen::date_time_ymd(from, 1, 1);
    params.not_after = rcgen::date_time_ymd(until, 1, 1);
    params
}

fn authority(name: &str, years: [i32; 2]) -> CertificateParams {
    let mut params = server(years);
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

/// Signs a certificate with the key of `parent`, or else with its own.
fn issue(params: CertificateParams, parent: Option<&Issued>) -> Issued {
    let key = KeyPair::generate().unwrap();
    let certificate = match parent {
        Some(parent) => params.signed_by(&key, &parent.issuer),
        None => params.self_signed(&key),
    };
    Issued {
        certificate: certificate.unwrap().pem(),
        key: key.serialize_pem(),
        issuer: Issuer::new(params, key),
    }
}

fn root() -> Issued {
    issue(authority("root", VALID), None)
}

fn config(ca: &str, chain: &[&Issued], key: &str) -> String {
    let chain: String = chain.iter().map(|one| one.certificate.as_str()).collect();
    format!("{CONFIG}    caCertData: {ca:?}\n    certData: {chain:?}\n    keyData: {key:?}\n")
}

async fn assert_plan(config: &str, status: u8, words: &str) {
    let ran = run(&bare(), config, "plan").await;
    assert_eq!(ran.status, status, "{}", ran.stderr);
    assert_has(&ran.stderr, words);
}

/// Asserts that a plan refuses a server certificate that is signed by `root`.
async fn assert_refused(root: &Issued, leaf: &Issued, words: &str) {
    assert_plan(&config(&root.certificate, &[leaf], &leaf.key), 1, words).await;
}

#[tokio::test(start_paused = true)]
async fn an_installed_certificate_need_not_have_a_configured_name() {
    let (fleet, root) = (bare(), root());
    let mut params = server(VALID);
    params.subject_alt_names = vec![SanType::DnsName("console.lab".try_into().unwrap())];
    let leaf = issue(params, Some(&root));
    let uploaded = config(&root.certificate, &[&leaf], &leaf.key);
    let uploaded = uploaded.replace("--san=10.77.1.2", "--san=console.lab");
    assert_eq!(run(&fleet, &uploaded, "apply").await.status, 0);
    let restart = "role: manager\n    mcrConfig: {debug: true}";
    let changed = CONFIG.replace("role: manager", restart);

    for command in ["apply", "status", "client-config"] {
        let ran = run(&fleet, &changed, command).await;

        assert_eq!(ran.status, 0, "{command}: {}", ran.stderr);
        assert!(!ran.stdout.contains("not valid for"), "{}", ran.stdout);
    }
    let script = "grep -q 'tls-server-name: console.lab' \"$KUBECONFIG\" && test $DOCKER_HOST";
    let words = ["tunnel", "--", "/bin/sh", "-c", script];
    let ran = run_words(&fleet, &changed, &words, Given::default()).await;
    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert!(!ran.stderr.contains("docker"), "{}", ran.stderr);
    let ran = run(&fleet, &changed, "tunnel -- /bin/sh -c : docker").await;
    assert_has(&ran.stderr, "--sudo docker node ls");
    assert_has(
        &ran.stderr,
        "MKE's certificate: it is not valid for 127.0.0.1",
    );
}

#[tokio::test(start_paused = true)]
async fn a_certificate_can_be_added_and_renewed() {
    let (fleet, root) = (installed().await, root());
    for years in [VALID, [2021, 2091]] {
        let leaf = issue(server(years), Some(&root));
        let config = config(&root.certificate, &[&leaf], &leaf.key);

        let ran = run(&fleet, &config, "apply").await;

        assert_eq!(ran.status, 0, "{}", ran.stderr);
        assert_eq!(
            ran.stderr.contains("Clients: "),
            years == VALID,
            "{}",
            ran.stderr
        );
        let status = run(&fleet, &config, "status").await;
        assert_eq!(status.status, 0, "{}", status.stdout);
        assert!(!status.stdout.contains("serves"), "{}", status.stdout);
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_certificate_ends_a_wait_at_once_with_the_hint_of_status() {
    let (site, root) = (Site::installed(&["m1", "w1"], &[]).await, root());
    let [valid, expired] = [VALID, EXPIRED].map(|years| issue(server(years), Some(&root)));
    let keys = format!(
        "mke: {{caCertData: {:?}, certData: {:?}, keyData: {:?}, ",
        root.certificate, valid.certificate, valid.key
    );
    let uploaded = run(
        &site.fleet,
        &site.config().replace("mke: {", &keys),
        "apply",
    )
    .await;
    assert_eq!(uploaded.status, 0, "{}", uploaded.stderr);
    let replace = format!(
        "cd /var/lib/docker/volumes/ucp-controller-server-certs/_data && echo '{}' >cert.pem && \
         echo '{}' >key.pem && docker restart ucp-controller",
        expired.certificate, expired.key
    );
    site.on("m1", &replace).await;
    settle().await;
    let hint = "put a new certificate and its key into `spec.mke`";
    assert_has(&site.expect("status", 1).await.stdout, hint);
    let started = site.fleet.elapsed();

    let ran = site.refused("roll --yes --reboot --only w1").await;

    assert!(
        site.fleet.elapsed() - started < Duration::from_mins(1),
        "{}",
        ran.stderr
    );
    assert_has(&ran.stderr, hint);
}

#[tokio::test(start_paused = true)]
async fn a_certificate_that_is_not_served_fails_the_run() {
    let root = root();
    let leaf = issue(server(VALID), Some(&root));
    let config = config(&root.certificate, &[&leaf], &leaf.key);
    for fleet in [installed().await, bare()] {
        fleet.set_quirk(Quirk::CertificateNotServed, true);

        let ran = run(&fleet, &config, "apply").await;

        assert_eq!(ran.status, 1, "{}", ran.stderr);
        assert_has(&ran.stderr, "MKE to serve the new certificate");
        let status = run(&fleet, &config, "status").await;
        assert_has(&status.stdout, "MKE serves a different certificate");
    }
}

#[tokio::test(start_paused = true)]
async fn a_chain_must_begin_with_the_server_certificate() {
    let root = root();
    let middle = issue(authority("middle", VALID), Some(&root));
    let leaf = issue(server(VALID), Some(&middle));
    let with = |chain| config(&root.certificate, chain, &leaf.key);
    let (right, reversed) = ([&leaf, &middle], [&middle, &leaf]);

    assert_plan(&with(&right), 3, "").await;
    assert_plan(&with(&reversed), 2, "the chain is in the wrong order").await;
}

#[tokio::test(start_paused = true)]
async fn defects_of_an_intermediate_certificate_are_named() {
    let root = root();
    let mut no_ca = authority("middle", VALID);
    no_ca.is_ca = IsCa::ExplicitNoCa;
    for (params, words) in [
        (
            authority("middle", EXPIRED),
            "has an intermediate certificate that has expired",
        ),
        (no_ca, "has an invalid chain"),
    ] {
        let middle = issue(params, Some(&root));
        let leaf = issue(server(VALID), Some(&middle));

        let config = config(&root.certificate, &[&leaf, &middle], &leaf.key);

        assert_plan(&config, 1, words).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_certificate_need_not_cover_the_listeners_of_a_fleet() {
    let root = root();
    let leaf = issue(server(VALID), Some(&root));
    let real =
        config(&root.certificate, &[&leaf], &leaf.key).replace("--san=", "--san=127.77.0.1 --san=");
    let copy = format!("{}\n{real}", config::SIMULATED);

    for (config, warns) in [(real, true), (copy, false)] {
        let ran = run(&bare(), &config, "plan").await;

        assert_eq!(ran.status, 3, "{}", ran.stderr);
        assert_eq!(ran.stderr.contains("`127.77.0.1`"), warns, "{}", ran.stderr);
    }
}

#[tokio::test(start_paused = true)]
async fn an_expired_ca_is_named() {
    let root = issue(authority("root", EXPIRED), None);
    let leaf = issue(server(VALID), Some(&root));

    assert_refused(&root, &leaf, "is signed by a CA that has expired").await;
}

#[tokio::test(start_paused = true)]
async fn a_client_certificate_is_refused() {
    let (root, mut params) = (root(), server(VALID));
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];

    assert_refused(&root, &issue(params, Some(&root)), "lacks `serverAuth`").await;
}

#[tokio::test(start_paused = true)]
async fn an_unsupported_signature_algorithm_is_named() {
    /// The object id of ECDSA with SHA-384. With 1 at the end, it means SHA-224.
    const ALGORITHM: [u8; 8] = [0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 3];
    let root = root();
    let mut leaf = issue(server(VALID), Some(&root));
    let decoded = CertificateDer::from_pem_slice(leaf.certificate.as_bytes());
    let mut bytes = decoded.unwrap().to_vec();
    while let Some(at) = bytes.windows(8).position(|part| part == ALGORITHM) {
        bytes[at + 7] = 1;
    }
    leaf.certificate = pem(&bytes);

    assert_refused(&root, &leaf, "unsupported algorithm").await;
}

fn pem(bytes: &[u8]) -> String {
    let text = base64::Engine::encode(&base64::prelude::BASE64_STANDARD, bytes);
    format!("-----BEGIN CERTIFICATE-----\n{text}\n-----END CERTIFICATE-----\n")
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_certificate_is_refused() {
    let mut leaf = root();
    // With a key of an unknown type, the earlier check of the pair cannot decide.
    leaf.certificate = pem(b"nothing");
    leaf.key = leaf.certificate.replace("CERTIFICATE", "PRIVATE KEY");

    assert_refused(&root(), &leaf, "the certificate for MKE cannot be read").await;
}

#[tokio::test(start_paused = true)]
async fn a_certificate_without_its_ca_is_ignored_with_a_warning() {
    let leaf = issue(server(VALID), None);

    assert_plan(&config("", &[&leaf], &leaf.key), 3, "is ignored").await;
}

#[tokio::test(start_paused = true)]
async fn a_certificate_that_expires_soon_warns() {
    let (root, mut params) = (root(), server(VALID));
    let soon = EPOCH + Duration::from_secs(29 * 24 * 60 * 60);
    params.not_after = rcgen::date_time_ymd(1970, 1, 1) + soon;
    let leaf = issue(params, Some(&root));

    let config = config(&root.certificate, &[&leaf], &leaf.key);

    assert_plan(&config, 3, "expires within 30 days").await;
}

#[tokio::test(start_paused = true)]
async fn plan_shows_the_subject_and_expiry_of_certificates() {
    let root = root();
    let leaf = issue(server(VALID), Some(&root));
    let config = config(&root.certificate, &[&leaf], &leaf.key);

    let ran = run(&bare(), &config, "plan").await;

    assert_has(&ran.stdout, "+ ca.pem: `root`, valid until 2090-01-01\n");
    assert_has(&ran.stdout, "+ key.pem: [REDACTED]\n");
}

/// Returns the configuration of a site with a certificate for `MKE` or `MSR`.
fn config_for(site: &Site, product: &str, ca: &Issued, chain: &[&Issued]) -> String {
    let block = format!("{}: {{", product.to_lowercase());
    let pem: String = chain.iter().map(|one| one.certificate.as_str()).collect();
    let keys = format!(
        "{block}caCertData: {:?}, certData: {pem:?}, keyData: {:?}, ",
        ca.certificate, chain[0].key
    );
    let url = "2.9.27, installFlags: [--dtr-external-url=10.77.1.1]";
    site.config().replace("2.9.27", url).replace(&block, &keys)
}

#[tokio::test(start_paused = true)]
async fn both_products_refuse_the_same_defects() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let root = root();
    let middle = issue(authority("middle", VALID), Some(&root));
    let mut misnamed = server(VALID);
    misnamed.subject_alt_names = vec![SanType::DnsName("other.lab".try_into().unwrap())];
    let mut client = server(VALID);
    client.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    for (params, issuer, words) in [
        (server(VALID), &middle, "is not signed by the CA"),
        (server(EXPIRED), &root, "has expired"),
        (misnamed, &root, "has none of the names"),
        (client, &root, "is not for a server"),
    ] {
        let leaf = issue(params, Some(issuer));
        for product in ["MKE", "MSR"] {
            let config = config_for(&site, product, &root, &[&leaf]);

            let ran = run(&site.fleet, &config, "plan").await;

            assert_eq!(ran.status, 1, "{}", ran.stderr);
            assert_has(
                &ran.stderr,
                &format!("the certificate for {product} {words}"),
            );
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_deployed_chain_of_msr_only_warns_and_its_correction_is_deployed() {
    let mut site = Site::installed(&["m1", "r1"], &["r2"]).await;
    let root = root();
    let middle = issue(authority("middle", VALID), Some(&root));
    let leaf = issue(server(VALID), Some(&middle));
    let fleet = site.fleet.clone();
    let expect = async |config: &str, line: &str| {
        let ran = run(&fleet, config, line).await;
        assert_eq!(ran.status, 0, "{line}: {}{}", ran.stdout, ran.stderr);
        ran
    };
    expect(&config_for(&site, "MSR", &middle, &[&leaf]), "apply").await;
    site.hosts.insert("r2", "");
    let broken = config_for(&site, "MSR", &root, &[&leaf]);
    let complete = config_for(&site, "MSR", &root, &[&leaf, &middle]);

    let joined = expect(&broken, "apply").await;
    let status = expect(&broken, "status --all").await;
    expect(&complete, "plan --skip-check certificate-served").await;
    let planned = run(&fleet, &complete, "plan").await;
    let corrected = expect(&complete, "apply").await;

    assert_has(&planned.stdout, "2 hosts change (1 step)");
    assert_has(&corrected.stderr, "1 step on 2 hosts");
    assert_has(&joined.stderr, "the certificate for MSR is not signed");
    assert_has(&status.stdout, "the certificate for MSR is not signed");
    assert_has(
        &fleet.replica_certificate(site.id("r2"), 443).unwrap(),
        middle.certificate.trim(),
    );
    expect(&complete, "plan").await;
    expect(&broken, "plan").await;
}

#[tokio::test(start_paused = true)]
async fn without_a_ca_an_incomplete_chain_does_not_replace_a_complete_one() {
    let site = Site::installed(&["m1", "r1"], &[]).await;
    let root = root();
    let middle = issue(authority("middle", VALID), Some(&root));
    let other = issue(authority("other", VALID), Some(&root));
    let [served, renewed, moved, direct] =
        [&middle, &middle, &other, &root].map(|issuer| issue(server(VALID), Some(issuer)));
    let ca = format!("caCertData: {:?}, ", root.certificate);
    let complete = config_for(&site, "MSR", &root, &[&served, &middle]);
    assert_eq!(run(&site.fleet, &complete, "apply").await.status, 0);

    for (product, chain, status, words) in [
        ("MSR", vec![&served], 0, "lacks an intermediate"),
        ("MSR", vec![&renewed], 1, "lacks an intermediate"),
        ("MSR", vec![&renewed, &root], 1, "lacks an intermediate"),
        ("MSR", vec![&moved], 1, "has no intermediate"),
        ("MSR", vec![&moved, &other], 3, "chain is not checked"),
        ("MSR", vec![&direct], 1, "put its CA into"),
        ("MKE", vec![&renewed], 2, "missing `caCertPath`"),
    ] {
        let config = config_for(&site, product, &root, &chain).replace(&ca, "");

        let ran = run(&site.fleet, &config, "plan").await;

        assert_eq!(ran.status, status, "{}", ran.transcript());
        assert_has(&ran.stderr, words);
    }
    let proven = config_for(&site, "MSR", &root, &[&direct]);
    assert_eq!(run(&site.fleet, &proven, "plan").await.status, 3);
}

#[tokio::test(start_paused = true)]
#[ignore = "slow"]
async fn the_printed_command_uploads_settings_although_the_certificate_lacks_loopback() {
    const FILE: &str = "it's [new].toml";
    let fleet = bare();
    // curl reads the real clock.
    let years = [VALID[0], 2200];
    let root = issue(authority("root", years), None);
    let mut params = server(years);
    params.subject_alt_names = vec![SanType::DnsName("*.mke.invalid".try_into().unwrap())];
    let leaf = issue(params, Some(&root));
    let installed = config(&root.certificate, &[&leaf], &leaf.key)
        .replace("--san=10.77.1.2", "--san=console.mke.invalid");
    assert_eq!(run(&fleet, &installed, "apply").await.status, 0);
    let setting = "  mke:\n    configData: auth.sessions.lifetime_minutes = 5\n";
    let changed = installed.replace("  mke:\n", setting);
    let words = ["check", "settings", "--out", FILE];
    let saved = run_words(&fleet, &changed, &words, Given::default()).await;
    assert_eq!(saved.status, 3, "{}", saved.stderr);
    let printed = rig::shell::split(saved.stderr.lines().last().unwrap()).unwrap();
    let mut words = Vec::from_iter(printed[1..].iter().map(String::as_str));
    // The same tunnel also reads the nodes, as docker does.
    let upload = words.pop().unwrap();
    let (curl, _) = upload.split_once("--upload-file").unwrap();
    let script = format!("{upload} >answer && {curl} $LAUNCHPAD_TUNNEL_URL/v1.44/nodes >nodes");
    words.push(&script);
    let given = Given {
        home: Some(
            run_in(saved.home, &fleet, &changed, "client-config")
                .await
                .home,
        ),
        ..Given::default()
    };

    // curl is real, so timeouts must not jump ahead.
    tokio::time::resume();
    let ran = run_words(&fleet, &changed, &words, given).await;
    tokio::time::pause();

    assert_eq!(ran.status, 0, "{}", ran.stderr);
    assert_has(
        &run(&fleet, &changed, "check settings").await.stdout,
        "1 equal",
    );
    let nodes = std::fs::read_to_string(ran.home.path().join("work/nodes")).unwrap();
    assert_has(&nodes, "ManagerStatus");
}
