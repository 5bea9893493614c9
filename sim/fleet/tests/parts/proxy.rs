//! Which proxy a client uses.

use fleet::proxy::{ProxyOptions, choose};
use fleet::web::Url;

fn chosen(url: &str, variables: &[(&str, &str)]) -> Option<String> {
    let environment = variables.iter().copied().collect();
    let proxy = choose(
        &Url::parse(url).unwrap(),
        &ProxyOptions::default(),
        &environment,
    )?;
    Some(format!("{}:{}", proxy.host, proxy.port))
}

#[test]
fn proxy_is_selected_from_the_environment() {
    let proxy = Some("proxy:3128".to_owned());

    for (url, name, expected) in [
        ("https://a.lab/", "HTTPS_PROXY", &proxy),
        ("https://a.lab/", "https_proxy", &proxy),
        ("https://a.lab/", "ALL_PROXY", &proxy),
        ("https://127.0.0.1/", "HTTPS_PROXY", &proxy),
        ("http://a.lab/", "http_proxy", &proxy),
        ("http://a.lab/", "HTTP_PROXY", &None),
        ("http://a.lab/", "HTTPS_PROXY", &None),
    ] {
        let found = chosen(url, &[(name, "http://u:p@proxy:3128")]);
        assert_eq!(&found, expected, "{url} {name}");
    }
    let found = chosen("https://a.lab/", &[("https_proxy", "proxy")]);
    assert_eq!(found.as_deref(), Some("proxy:1080"));
}

#[test]
fn no_proxy_excludes_hosts_by_name_address_and_cidr() {
    for (host, list, is_out) in [
        ("127.0.0.1", "10.0.0.0/8,.lab", false),
        ("127.0.0.1", "localhost", false),
        ("127.0.0.1", "127.0.0.0/8", true),
        ("10.1.2.3", "10.1.2.3", true),
        ("a.lab", ".lab", true),
        ("lab", ".lab", true),
        ("slab", "lab", false),
        ("a.lab", "*", true),
    ] {
        let variables = [("HTTPS_PROXY", "proxy:1"), ("NO_PROXY", list)];
        let found = chosen(&format!("https://{host}/"), &variables);
        assert_eq!(found.is_none(), is_out, "{host} {list}");
    }
}
