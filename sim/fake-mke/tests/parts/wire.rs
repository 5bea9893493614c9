//! HTTP responses.

use fake_mke::http::Answer;
use fake_mke::wire::response;

#[test]
fn response_includes_the_retry_after_header() {
    let answer = Answer {
        retry_after: Some(10),
        ..Answer::text(429, "later")
    };

    assert_eq!(response(answer).headers()["retry-after"], "10");
}
