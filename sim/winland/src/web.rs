//! .NET HTTP requests from a host, through the proxies in its environment.

use fleet::environment::Environment;
use fleet::fetch;
use fleet::proxy::{self, ProxyOptions};
use fleet::web::{FetchError, HttpResponse, ROUND_TRIP, Request, Url};

use crate::call::Call;

/// Sends a GET request. Errors are .NET's messages.
pub(crate) async fn get(call: &Call, address: &str) -> Result<HttpResponse, String> {
    let Some(url) = Url::parse(address) else {
        return Err("Invalid URI: The format of the URI could not be determined.".to_owned());
    };
    let mut environment = Environment::default();
    for (name, value) in &call.environment {
        environment.insert(name.as_str(), value.as_str());
    }
    let page = match proxy::choose(&url, &ProxyOptions::default(), &environment) {
        Some(through) => {
            let page = proxy::fetch(&call.fleet, call.host, &through, &url, &Request::GET);
            page.map_err(|why| said(why, &through))?
                .map_err(|status| format!("The remote server returned an error: ({status})."))?
        }
        None => {
            let page = fetch::fetch(&call.fleet, call.host, &url, &Request::GET).await;
            page.map_err(|why| said(why, &url))?
        }
    };
    tokio::time::sleep(ROUND_TRIP).await;
    match page.is_trusted {
        true => Ok(page),
        false => Err(
            "The remote certificate is invalid according to the validation procedure.".to_owned(),
        ),
    }
}

/// Returns the response body for a URL. Fails unless the status is 200.
pub(crate) async fn page(call: &Call, address: &str) -> Result<Vec<u8>, String> {
    match get(call, address).await? {
        page if page.status == 200 => Ok(page.body),
        page => Err(format!(
            "The remote server returned an error: ({}).",
            page.status
        )),
    }
}

fn said(why: FetchError, url: &Url) -> String {
    match why {
        FetchError::NoName => format!("The remote name could not be resolved: '{}'", url.host),
        FetchError::Silent => "The operation has timed out".to_owned(),
        FetchError::Refused | FetchError::NoRoute => {
            "Unable to connect to the remote server".to_owned()
        }
        FetchError::Garbled => {
            "The underlying connection was closed: An unexpected error occurred on a send."
                .to_owned()
        }
    }
}

/// Simulates `Get-Status`: returns `0 HTTP_STATUS` or `1 ERROR`.
pub(crate) async fn status(call: &Call, address: &str) -> String {
    match get(call, address).await {
        Ok(page) => format!("0 {}", page.status),
        Err(said) => format!("1 {said}"),
    }
}
