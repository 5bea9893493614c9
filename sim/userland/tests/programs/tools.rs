//! Tests small utilities such as `dd` and `jq`.

use crate::testing::run;

#[tokio::test(start_paused = true)]
async fn stat_help_identifies_gnu_coreutils() {
    let script = "stat --help | grep -c -e '^Usage: stat ' -e '--printf=' -e 'GNU coreutils'; stat --help > x";

    let ran = run(script).await;

    assert_eq!((ran.status, ran.stdout.as_str()), (0, "3\n"), "{ran:?}");
}

#[tokio::test(start_paused = true)]
async fn dd_takes_sizes_with_units() {
    for (size, bytes) in [("20", "20\n"), ("4k", "4096\n"), ("10kB", "10000\n")] {
        let ran = run(&format!(
            "dd if=/dev/zero bs={size} count=1 status=none | wc -c"
        ))
        .await;

        assert_eq!(ran.stdout, bytes, "{ran:?}");
    }
    for size in ["x", "1Q"] {
        let ran = run(&format!("dd if=/dev/zero bs={size} count=1 status=none")).await;

        assert_eq!((ran.status, ran.stdout.as_str()), (1, ""), "{ran:?}");
    }
}

/// A partial read counts as one block.
#[tokio::test(start_paused = true)]
async fn dd_reads_no_more_than_it_was_asked_for() {
    let late = "(printf 123; sleep 1; printf 4567890123456789)";
    for (words, bytes) in [
        ("bs=10 count=2", "13\n"),
        ("bs=1 count=5", "5\n"),
        ("bs=512", "19\n"),
    ] {
        let ran = run(&format!("{late} | dd {words} status=none | wc -c")).await;

        assert_eq!(ran.stdout, bytes, "{words}: {ran:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn jq_follows_paths() {
    let document = r#"{"a": {"b": [1, {"c": "x"}]}}"#;
    for (filter, wanted) in [
        (".a.b[1].c", "\"x\"\n"),
        (".a.b[0]", "1\n"),
        (".a.b[]", "1\n{\"c\":\"x\"}\n"),
        (".nope.deeper", "null\n"),
    ] {
        let ran = run(&format!("echo '{document}' | jq -c '{filter}'")).await;

        assert_eq!(ran.stdout, wanted, "{filter}: {ran:?}");
    }
    let ran = run("echo '[]' | jq '.a | length'").await;
    assert_ne!(ran.status, 0, "{ran:?}");
}
