//! `curl`.

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::{Invocation, Program};
use fleet::web::{self, FetchError, HttpResponse, Request, Url};
use fleet::{fetch, proxy};

pub(crate) const PROGRAMS: &[Program] = &[Program {
    name: "curl",
    run: curl,
}];

/// The parsed command line.
#[derive(Debug, Default)]
struct Args {
    is_silent: bool,
    shows_errors: bool,
    fails_on_error: bool,
    is_insecure: bool,
    only_head: bool,
    shows_head: bool,
    output: Option<String>,
    uses_remote_name: bool,
    write_out: Option<String>,
    method: Option<String>,
    headers: Vec<String>,
    data: Option<Data>,
    connect_timeout: Option<Duration>,
    max_time: Option<Duration>,
    retries: u32,
    socket: Option<String>,
    authority: Option<String>,
    user: Option<String>,
    proxies: proxy::ProxyOptions,
    urls: Vec<String>,
}

#[derive(Debug, Clone)]
enum Data {
    Bytes(Vec<u8>),
    File(String),
}

/// The default `Content-Type` of a request body.
const FORM: &str = "application/x-www-form-urlencoded";

/// The hint printed after a usage error.
const TRY: &str = "curl: try 'curl --help' or 'curl --manual' for more information\n";

/// Returns whether real curl has this option. Assumes so for all short options; only common long ones are listed.
fn is_real(option: &str) -> bool {
    const REAL: [&str; 21] = [
        "cert",
        "cookie",
        "cookie-jar",
        "create-dirs",
        "data-urlencode",
        "fail-early",
        "fail-with-body",
        "form",
        "get",
        "http1.1",
        "http2",
        "interface",
        "ipv4",
        "ipv6",
        "key",
        "limit-rate",
        "parallel",
        "progress-bar",
        "resolve",
        "retry-all-errors",
        "retry-max-time",
    ];
    let long = option
        .strip_prefix("--")
        .map(|long| long.split(' ').next().unwrap_or(long));
    long.is_none_or(|long| REAL.contains(&long) || option.contains(' '))
}

/// The exit status and error message of a failed transfer.
struct Failure {
    status: u8,
    said: String,
}

fn curl(invocation: &mut Invocation) -> BoxFuture<'_, u8> {
    Box::pin(async move {
        invocation.spend(fleet::time::of("curl")).await;
        let arguments = match with_configuration(invocation).await {
            Ok(arguments) => arguments,
            Err(status) => return status,
        };
        let mut operations = Vec::new();
        for words in arguments.split(|word| word == "--next") {
            match parse(words) {
                Ok(args) if args.urls.is_empty() => {
                    invocation.complain(&format!("curl: no URL specified!\n{TRY}"));
                    return 2;
                }
                Ok(args) => operations.push(args),
                Err(option) if is_real(&option) => {
                    return invocation.not_simulated(&format!("option {option}"));
                }
                Err(option) => {
                    invocation.complain(&format!("curl: option {option}: is unknown\n{TRY}"));
                    return 2;
                }
            }
        }
        let mut status = 0;
        for args in &operations {
            for url in &args.urls {
                status = one(invocation, args, url).await;
            }
        }
        status
    })
}

/// Returns the arguments, with each `-K` or `--config` replaced by the options in its file.
async fn with_configuration(invocation: &mut Invocation) -> Result<Vec<String>, u8> {
    let mut arguments = Vec::new();
    let mut words = invocation.arguments.clone().into_iter();
    while let Some(word) = words.next() {
        if !["-K", "--config"].contains(&word.as_str()) {
            arguments.push(word);
            continue;
        }
        let path = words.next().unwrap_or_default();
        let read = match path.as_str() {
            "-" => Ok(invocation.read_input().await),
            path => invocation.read_file(path),
        };
        let Ok(bytes) = read else {
            invocation.complain(&format!(
                "curl: cannot read config from '{path}'\ncurl: option {word}: error encountered when \
                 reading a file\n{TRY}"
            ));
            return Err(26);
        };
        let text = String::from_utf8_lossy(&bytes).into_owned();
        arguments.extend(text.lines().flat_map(configured));
    }
    Ok(arguments)
}

/// Converts a line of a configuration file to arguments. Accepts `name = value`, `name: value` and
/// `name value`, with or without dashes and quotes.
fn configured(line: &str) -> Vec<String> {
    let line = line.trim();
    if line.is_empty() || line.starts_with('#') {
        return Vec::new();
    }
    let end = line.find(|letter: char| letter.is_whitespace() || "=:".contains(letter));
    let (name, rest) = line.split_at(end.unwrap_or(line.len()));
    let value =
        rest.trim_start_matches(|letter: char| letter.is_whitespace() || "=:".contains(letter));
    let name = name.trim_start_matches('-');
    let value = match value.strip_prefix('"') {
        Some(quoted) => unquoted(quoted),
        None => value
            .split_whitespace()
            .next()
            .unwrap_or_default()
            .to_owned(),
    };
    match name {
        "url" => vec![value],
        _ if value.is_empty() => vec![format!("--{name}")],
        _ => vec![format!("--{name}"), value],
    }
}

/// Returns the unescaped text up to the closing quote.
fn unquoted(text: &str) -> String {
    let mut value = String::new();
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '"' => break,
            '\\' => value.extend(letters.next().map(|letter| match letter {
                'n' => '\n',
                't' => '\t',
                'r' => '\r',
                'v' => '\x0b',
                other => other,
            })),
            other => value.push(other),
        }
    }
    value
}

fn parse(arguments: &[String]) -> Result<Args, String> {
    let mut args = Args::default();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if let Some(long) = word.strip_prefix("--") {
            long_option(&mut args, long, &mut words)?;
        } else if let Some(letters) = word.strip_prefix('-').filter(|rest| !rest.is_empty()) {
            let mut letters = letters.chars();
            while let Some(letter) = letters.next() {
                let rest: String = letters.clone().collect();
                if short_option(&mut args, letter, &rest, &mut words)? {
                    break;
                }
            }
        } else {
            args.urls.push(word.clone());
        }
    }
    Ok(args)
}

type Words<'a> = std::slice::Iter<'a, String>;

/// Parses a short option. Returns whether it takes a value, and so consumes the rest of the argument.
fn short_option(
    args: &mut Args,
    letter: char,
    rest: &str,
    words: &mut Words<'_>,
) -> Result<bool, String> {
    let takes_value = "omwXHduAx".contains(letter);
    let mut value = || {
        let own = (!rest.is_empty()).then(|| rest.to_owned());
        own.or_else(|| words.next().cloned()).unwrap_or_default()
    };
    let name = match letter {
        's' => "silent",
        'S' => "show-error",
        'f' => "fail",
        'k' => "insecure",
        'L' => "location",
        'I' => "head",
        'i' => "include",
        'O' => "remote-name",
        'g' => "globoff",
        'o' => "output",
        'm' => "max-time",
        'w' => "write-out",
        'X' => "request",
        'H' => "header",
        'd' => "data",
        'u' => "user",
        'A' => "user-agent",
        'x' => "proxy",
        other => return Err(format!("-{other}")),
    };
    let value = if takes_value { value() } else { String::new() };
    set(args, name, value)?;
    Ok(takes_value)
}

fn long_option(args: &mut Args, long: &str, words: &mut Words<'_>) -> Result<(), String> {
    const WITH_VALUE: [&str; 17] = [
        "cacert",
        "output",
        "max-time",
        "write-out",
        "request",
        "header",
        "data",
        "user",
        "user-agent",
        "connect-timeout",
        "retry",
        "unix-socket",
        "data-binary",
        "retry-delay",
        "data-raw",
        "proxy",
        "noproxy",
    ];
    let value = if WITH_VALUE.contains(&long) {
        words.next().cloned().unwrap_or_default()
    } else {
        String::new()
    };
    set(args, long, value)
}

fn set(args: &mut Args, name: &str, value: String) -> Result<(), String> {
    let seconds = |text: &str| {
        let seconds = text.parse::<f64>();
        seconds
            .map(Duration::from_secs_f64)
            .map_err(|_error| format!("--{name} {text}"))
    };
    match name {
        "silent" => args.is_silent = true,
        "show-error" => args.shows_errors = true,
        "fail" => args.fails_on_error = true,
        "insecure" => args.is_insecure = true,
        "head" => args.only_head = true,
        "include" => args.shows_head = true,
        "location" | "globoff" | "compressed" | "retry-connrefused" | "user-agent"
        | "retry-delay" | "no-progress-meter" => {}
        "remote-name" => args.uses_remote_name = true,
        "output" => args.output = Some(value),
        "max-time" => args.max_time = Some(seconds(&value)?),
        "connect-timeout" => args.connect_timeout = Some(seconds(&value)?),
        "write-out" => args.write_out = Some(value),
        "request" => args.method = Some(value),
        "header" => args.headers.push(value),
        "user" => args.user = Some(value),
        "retry" => args.retries = value.parse().unwrap_or(0),
        "cacert" => args.authority = Some(value),
        "unix-socket" => args.socket = Some(value),
        "proxy" => args.proxies.proxy = Some(value),
        "noproxy" => args.proxies.noproxy = Some(value),
        "data" | "data-binary" | "data-raw" => {
            args.data = Some(match value.strip_prefix('@') {
                Some(path) if name != "data-raw" => Data::File(path.to_owned()),
                _ => Data::Bytes(value.into_bytes()),
            });
        }
        other => return Err(format!("--{other}")),
    }
    Ok(())
}

async fn one(invocation: &mut Invocation, args: &Args, url: &str) -> u8 {
    let body = match &args.data {
        None => Vec::new(),
        Some(Data::Bytes(bytes)) => bytes.clone(),
        Some(Data::File(path)) if path == "-" => invocation.read_input().await,
        Some(Data::File(path)) => match invocation.read_file(path) {
            Ok(bytes) => bytes,
            Err(_) => {
                invocation.complain(
                    "curl: option --data-binary: error encountered when reading a file\ncurl: try \
                     'curl --help' or 'curl --manual' for more information\n",
                );
                return 26;
            }
        },
    };
    let mut tries = 0;
    let page = loop {
        let found = transfer(invocation, args, url, &body).await;
        let again = match &found {
            Err(failure) => [7, 28].contains(&failure.status),
            Ok(page) => page.status >= 500,
        };
        if !again || tries >= args.retries {
            break found;
        }
        invocation
            .sleep(Duration::from_secs(1 << tries.min(6)))
            .await;
        tries += 1;
    };
    match page {
        Ok(page) => deliver(invocation, args, url, page).await,
        Err(failure) => {
            let status = failure.status;
            if !args.is_silent || args.shows_errors {
                let said = failure.said;
                invocation.complain(&format!("curl: ({status}) {said}\n"));
            }
            write_out(invocation, args, 0, None, url);
            status
        }
    }
}

async fn transfer(
    invocation: &mut Invocation,
    args: &Args,
    url: &str,
    body: &[u8],
) -> Result<HttpResponse, Failure> {
    if url.starts_with("file://") {
        return from_file(invocation, url);
    }
    let Some(parsed) = Url::parse(url) else {
        return Err(Failure {
            status: 3,
            said: "URL using bad/illegal format or missing URL".to_owned(),
        });
    };
    if !["http", "https"].contains(&parsed.scheme.as_str()) {
        let scheme = &parsed.scheme;
        return Err(Failure {
            status: 1,
            said: format!("Protocol \"{scheme}\" not supported or disabled in libcurl"),
        });
    }
    let header = |wanted: &str| {
        args.headers.iter().find_map(|header| {
            let (name, value) = header.split_once(':')?;
            name.eq_ignore_ascii_case(wanted)
                .then(|| value.trim().to_owned())
        })
    };
    let form = || args.data.as_ref().map(|_| FORM.to_owned());
    let content_type = header("content-type").or_else(form);
    let basic = args.user.as_ref().map(|user| {
        use base64::Engine as _;
        format!("Basic {}", base64::prelude::BASE64_STANDARD.encode(user))
    });
    let authorization = header("authorization").or(basic);
    let registry_auth = header("x-registry-auth");
    let implied = match (args.only_head, &args.data) {
        (true, _) => "HEAD",
        (false, Some(_)) => "POST",
        (false, None) => "GET",
    };
    let request = Request {
        method: args.method.as_deref().unwrap_or(implied),
        authorization: authorization.as_deref(),
        registry_auth: registry_auth.as_deref(),
        content_type: content_type.as_deref(),
        body,
    };
    if let Some(socket) = &args.socket {
        return through_socket(invocation, args, socket, &parsed, &request).await;
    }
    let found = match proxy::choose(&parsed, &args.proxies, &invocation.environment) {
        Some(proxy) => through_proxy(invocation, args, &proxy, &parsed, &request).await,
        None => {
            let fetched = fetch::fetch(&invocation.fleet, invocation.host, &parsed, &request);
            match within_max_time(args, fetched).await? {
                Ok(page) => Ok(page),
                Err(why) => Err(failure(invocation, args, &parsed, why).await),
            }
        }
    };
    // Any PEM certificate is accepted as the CA, since an untrusted site has at most one CA.
    let authority = args.authority.as_ref();
    let authority = authority.and_then(|path| invocation.read_file(path).ok());
    let knows_authority = authority.is_some_and(|text| text.starts_with(b"-----BEGIN CERTIFICATE"));
    match found {
        Err(failure) => Err(failure),
        Ok(page) if !page.is_trusted && !args.is_insecure && !knows_authority => Err(Failure {
            status: 60,
            said: "SSL certificate problem: unable to get local issuer certificate\nMore details \
                   here: https://curl.se/docs/sslcerts.html\n\ncurl failed to verify the \
                   legitimacy of the server and therefore could not\nestablish a secure \
                   connection to it. To learn more about this situation and\nhow to fix it, \
                   please visit the web page mentioned above."
                .to_owned(),
        }),
        Ok(page) => {
            let seconds = page.body.len() as f64 / page.bandwidth.max(1) as f64;
            let time = web::ROUND_TRIP + Duration::from_secs_f64(seconds);
            invocation.sleep(time).await;
            Ok(page)
        }
    }
}

async fn through_proxy(
    invocation: &mut Invocation,
    args: &Args,
    proxy: &Url,
    url: &Url,
    request: &Request<'_>,
) -> Result<HttpResponse, Failure> {
    match proxy::fetch(&invocation.fleet, invocation.host, proxy, url, request) {
        Ok(Ok(page)) => Ok(page),
        Ok(Err(status)) if url.scheme == "https" => Err(Failure {
            status: 56,
            said: format!("CONNECT tunnel failed, response {status}"),
        }),
        Ok(Err(status)) => Ok(HttpResponse {
            status,
            body: Vec::new(),
            bandwidth: 1 << 20,
            is_trusted: true,
        }),
        Err(FetchError::NoName) => Err(Failure {
            status: 5,
            said: format!("Could not resolve proxy: {}", proxy.host),
        }),
        Err(why) => Err(failure(invocation, args, proxy, why).await),
    }
}

fn from_file(invocation: &Invocation, url: &str) -> Result<HttpResponse, Failure> {
    let path = url.trim_start_matches("file://");
    match invocation.read_file(path) {
        Ok(body) => Ok(HttpResponse {
            status: 0,
            body,
            bandwidth: 500 << 20,
            is_trusted: true,
        }),
        Err(_) => Err(Failure {
            status: 37,
            said: format!("Couldn't open file {path}"),
        }),
    }
}

async fn through_socket(
    invocation: &mut Invocation,
    args: &Args,
    socket: &str,
    url: &Url,
    request: &Request<'_>,
) -> Result<HttpResponse, Failure> {
    let (fleet, host) = (invocation.fleet.clone(), invocation.host);
    let who = invocation.credentials.clone();
    let asked = fleet::daemon::seam::ask(&fleet, host, &who, socket, url, request);
    within_max_time(args, asked).await?.ok_or_else(|| Failure {
        status: 7,
        said: "Couldn't connect to server".to_owned(),
    })
}

/// Waits for the response of a server that has accepted the connection.
async fn within_max_time<T>(args: &Args, response: impl Future<Output = T>) -> Result<T, Failure> {
    let limit = args.max_time.unwrap_or(Duration::from_secs(300));
    let response = tokio::time::timeout(limit, response).await;
    response.ok().ok_or_else(|| Failure {
        status: 28,
        said: format!(
            "Operation timed out after {} milliseconds",
            limit.as_millis()
        ),
    })
}

async fn failure(invocation: &mut Invocation, args: &Args, url: &Url, why: FetchError) -> Failure {
    let (host, port) = (&url.host, url.port);
    match why {
        FetchError::NoName => Failure {
            status: 6,
            said: format!("Could not resolve host: {host}"),
        },
        FetchError::Refused | FetchError::NoRoute => Failure {
            status: 7,
            said: format!(
                "Failed to connect to {host} port {port} after 0 ms: Couldn't connect to server"
            ),
        },
        FetchError::Silent => {
            let limits = [args.connect_timeout, args.max_time];
            let limit = limits.into_iter().flatten().min();
            let limit = limit.unwrap_or(Duration::from_secs(130));
            invocation.sleep(limit).await;
            let time = limit.as_millis();
            // The message depends on which timeout expired.
            let said = match args.max_time == Some(limit) {
                true => format!("Connection timed out after {time} milliseconds"),
                false => {
                    format!(
                        "Failed to connect to {host} port {port} after {time} ms: Timeout was reached"
                    )
                }
            };
            Failure { status: 28, said }
        }
        FetchError::Garbled => Failure {
            status: 35,
            said: "OpenSSL/3.0.20: error:0A00010B:SSL routines::wrong version number".to_owned(),
        },
    }
}

async fn deliver(invocation: &mut Invocation, args: &Args, url: &str, page: HttpResponse) -> u8 {
    let size = page.body.len();
    if args.fails_on_error && page.status >= 400 {
        if !args.is_silent || args.shows_errors {
            let status = page.status;
            invocation.complain(&format!(
                "curl: (22) The requested URL returned error: {status}\n"
            ));
        }
        write_out(invocation, args, page.status, Some(&page), url);
        return 22;
    }
    let mut bytes = Vec::new();
    if args.only_head || args.shows_head {
        bytes = format!(
            "HTTP/1.1 {} {}\r\nContent-Length: {size}\r\n\r\n",
            page.status,
            reason(page.status)
        )
        .into_bytes();
    }
    if !args.only_head {
        bytes.extend_from_slice(&page.body);
    }
    let name = args.output.clone().or_else(|| {
        let last = url.rsplit('/').next().map(str::to_owned);
        args.uses_remote_name.then_some(last).flatten()
    });
    match name.as_deref() {
        None | Some("-") => invocation.print_bytes(&bytes),
        Some(path) => {
            if let Err(errno) = invocation.write_file(path, bytes) {
                invocation.complain(&format!(
                    "Warning: Failed to open the file {path}: {errno}\ncurl: (23) Failure writing \
                     output to destination\n"
                ));
                return 23;
            }
        }
    }
    write_out(invocation, args, page.status, Some(&page), url);
    0
}

fn reason(status: u16) -> &'static str {
    match status {
        200 => "OK",
        201 => "Created",
        204 => "No Content",
        301 => "Moved Permanently",
        302 => "Found",
        400 => "Bad Request",
        401 => "Unauthorized",
        403 => "Forbidden",
        404 => "Not Found",
        409 => "Conflict",
        429 => "Too Many Requests",
        500 => "Internal Server Error",
        502 => "Bad Gateway",
        503 => "Service Unavailable",
        _ => "",
    }
}

/// Prints the expanded `--write-out` format.
fn write_out(
    invocation: &mut Invocation,
    args: &Args,
    status: u16,
    page: Option<&HttpResponse>,
    url: &str,
) {
    let size = page.map_or(0, |page| page.body.len());
    let Some(format) = &args.write_out else {
        return;
    };
    let text = format
        .replace("\\n", "\n")
        .replace("\\t", "\t")
        .replace("%{http_code}", &format!("{status:03}"))
        .replace("%{response_code}", &format!("{status:03}"))
        .replace(
            "%{content_type}",
            page.map_or("", |_| "application/octet-stream"),
        )
        .replace("%{size_download}", &size.to_string())
        .replace("%{url_effective}", url)
        .replace("%{time_total}", "0.010000");
    if text.contains("%{") {
        invocation.not_simulated("a variable of --write-out");
    }
    invocation.print(&text);
}
