//! Buckets that hang, throttle, refuse or lie.

use std::process::Command;

use super::mock::{Mock, Reply, Request, SECRET, error, ok};
use super::*;

const STARTED: &str = "<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>";
const COMPLETED: &str = "<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>";
const ABORT: &str = "DELETE /b/k?uploadId=u ";
const TWO_PARTS: usize = (8 << 20) + 100;

type Respond = fn() -> Reply;

/// Serves a multipart upload.
fn multipart(part: Respond, completion: Respond) -> Mock {
    Mock::start(move |requests| match &requests.last().unwrap().head {
        head if head.starts_with("POST /b/k?uploads") => ok(STARTED),
        head if head.starts_with("POST") => completion(),
        head if head.starts_with("PUT") => part(),
        _ => ok(""),
    })
}

#[tokio::test]
async fn a_call_without_a_response_ends_at_its_deadline() {
    let store = Mock::start(|_| Reply::Silence).s3();
    let timeout = Duration::from_millis(30);
    for outcome in [
        store.put("k", vec![1], timeout).await,
        store.get("k", None, timeout).await.map(drop),
        store.copy("k", "l", timeout).await,
        store.delete(&["k".to_owned()], timeout).await,
        store.list("", timeout).next().await.map(drop),
    ] {
        assert!(matches!(outcome, Err(Error::Timeout(_))), "{outcome:?}");
    }
}

#[tokio::test]
async fn a_passing_fault_is_retried() {
    let faults: [Respond; 3] = [
        || error(503, "SlowDown"),
        || Reply::Cut(""),
        || Reply::Cut("HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nwh"),
    ];
    for fault in faults {
        let mock = Mock::start(move |requests| if requests.len() == 1 { fault() } else { ok("whole") });
        assert_eq!(mock.s3().get("k", None, TIMEOUT).await.unwrap(), "whole");
    }
}

#[tokio::test]
async fn a_refusal_names_the_remedy_and_no_secret() {
    let rows: [(Respond, &str); 8] = [
        (|| error(404, "NoSuchBucket"), "Create the bucket, or correct url."),
        (|| error(403, "SignatureDoesNotMatch"), "Check access.key.id and secret.access.key."),
        (|| error(403, "AccessDenied"), "403 AccessDenied (Said by the mock). Allow these credentials"),
        (|| error(403, "RequestTimeTooSkewed"), "Synchronize"),
        (
            || Reply::Whole(403, "Date: Mon, 01 Jan 2001 00:00:00 GMT\r\n".to_owned(), Vec::new()),
            "Synchronize",
        ),
        (
            || Reply::Whole(301, "x-amz-bucket-region: eu-west-1\r\n".to_owned(), Vec::new()),
            "Set region=eu-west-1.",
        ),
        // Neither says that an object is missing.
        (|| Reply::Whole(404, String::new(), "<html>".into()), "Check url and endpoint."),
        (|| error(404, "ContainerNotFound"), "Create the bucket"),
    ];
    for (reply, remedy) in rows {
        let mock = Mock::start(move |_| reply());
        let store = mock.s3();
        for outcome in [
            store.check(TIMEOUT).await,
            store.get("k", None, TIMEOUT).await.map(drop),
            store.delete(&["k".to_owned()], TIMEOUT).await,
        ] {
            let Err(Error::Refused(text)) = outcome else { panic!("{remedy}: {outcome:?}") };
            assert!(text.contains(remedy) && !text.contains(SECRET), "{text}");
        }
    }
}

#[tokio::test]
async fn a_shared_access_signature_stays_out_of_errors() {
    let mock = Mock::start(|_| error(403, "AuthenticationFailed"));
    let store =
        open(&format!("url=az://c endpoint={} azure.account.name=a azure.sas.token=sig={SECRET}", mock.url));
    let text = format!("{store:?} {}", store.check(TIMEOUT).await.unwrap_err());
    assert!(mock.requests()[0].head.contains(SECRET));
    assert!(text.contains("azure.sas.token") && !text.contains(SECRET), "{text}");
}

#[tokio::test]
async fn a_copy_at_azure_waits_until_the_target_is_whole() {
    let mock = Mock::start(|requests| {
        let size = if [2, 4].contains(&requests.len()) { 5 } else { 0 };
        let headers = format!("Last-Modified: Mon, 01 Jan 2001 00:00:00 GMT\r\nContent-Length: {size}");
        Reply::Cut(format!("HTTP/1.1 200 OK\r\nConnection: close\r\nETag: 1\r\n{headers}\r\n\r\n").leak())
    });
    let store =
        open(&format!("url=az://c endpoint={} azure.account.name=a azure.account.key={SECRET}", mock.url));
    store.copy("from", "to", TIMEOUT).await.unwrap();
    assert_eq!(mock.requests().len(), 4);
}

#[tokio::test]
async fn a_whole_object_does_not_pass_for_a_range() {
    let outcome = Mock::start(|_| ok("whole")).s3().get("k", Some(1..6), TIMEOUT).await;
    assert!(matches!(outcome, Err(Error::Failed(_))));
}

#[tokio::test]
async fn a_deletion_fails_if_one_of_its_objects_is_refused() {
    let body = "<DeleteResult><Error><Key>k</Key><Code>AccessDenied</Code><Message>No</Message></Error></DeleteResult>";
    let outcome = Mock::start(move |_| ok(body)).s3().delete(&["k".to_owned()], TIMEOUT).await;
    assert!(outcome.unwrap_err().to_string().contains("AccessDenied"));
}

#[tokio::test]
async fn large_content_goes_in_parts() {
    let mock = multipart(|| ok(""), || ok(COMPLETED));
    let (content, expected) = mixed_content(TWO_PARTS);
    mock.s3().put("k", content, TIMEOUT).await.unwrap();
    let mut parts = mock.requests();
    assert_eq!(parts.len(), 4);
    parts.retain(|request| request.head.starts_with("PUT"));
    parts.sort_by(|one, other| one.head.cmp(&other.head));
    assert!([&parts[0].body[..], &parts[1].body].concat() == expected);
    assert!(parts[0].head.contains("UNSIGNED-PAYLOAD") && parts[0].head.contains("x-amz-checksum-crc64nvme"));
}

#[tokio::test]
async fn a_failed_upload_is_aborted() {
    for mock in [
        multipart(|| error(403, "AccessDenied"), || ok(COMPLETED)),
        multipart(|| ok(""), || error(200, "AccessDenied")),
    ] {
        let text = mock.s3().put("k", vec![0; TWO_PARTS], TIMEOUT).await.unwrap_err().to_string();
        assert!(text.contains("AccessDenied") && !text.contains(SECRET), "{text}");
        mock.wait_for(ABORT).await;
    }
}

#[tokio::test]
async fn a_cancelled_upload_is_aborted() {
    let mock = multipart(|| Reply::Silence, || ok(COMPLETED));
    let store = mock.s3();
    tokio::select! {
        outcome = store.put("k", vec![0; TWO_PARTS], TIMEOUT) => panic!("{outcome:?}"),
        () = mock.wait_for("PUT") => {}
    }
    mock.wait_for(ABORT).await;
}

#[tokio::test]
async fn a_store_that_ignores_a_condition_is_refused() {
    for honoured in ["nothing", "if-none-match"] {
        let mock = Mock::start(move |requests| {
            let is_written = |index: usize, request: &Request| {
                request.head.starts_with("PUT") && (index == 0 || !request.head.contains(honoured))
            };
            let (written, object) =
                requests.iter().enumerate().rfind(|(index, it)| is_written(*index, it)).unwrap();
            match &requests.last().unwrap().head[..3] {
                "PUT" if written + 1 < requests.len() => error(412, "PreconditionFailed"),
                "POS" => ok("<DeleteResult><Deleted><Key>k</Key></Deleted></DeleteResult>"),
                _ => ok(object.body.clone()),
            }
        });
        let outcome = mock.s3().check_conditional_writes(TIMEOUT).await;
        assert!(
            matches!(outcome, Err(Error::Refused(text)) if text.contains("does not honour")),
            "{honoured}"
        );
    }
}

#[tokio::test]
async fn google_gets_the_generation_as_the_condition() {
    let mock = Mock::start(|requests| match requests.len() {
        1 => Reply::Whole(200, "x-goog-generation: 7\r\n".to_owned(), Vec::new()),
        _ => error(412, "PreconditionFailed"),
    });
    let login = r#"{"disable_oauth":true,"client_email":"","private_key":"","private_key_id":""}"#;
    let store = open(&format!("url=gs://b endpoint={} gcs.credentials.json={login}", mock.url));
    let version = store.put_if_absent("k", "a".into(), TIMEOUT).await.unwrap();
    assert_eq!(store.put_if_unchanged("k", "b".into(), &version, TIMEOUT).await, Err(Error::Conflict));
    assert_eq!(store.put_if_absent("k", "c".into(), TIMEOUT).await, Err(Error::Conflict));
    let requests = mock.requests();
    assert!(requests[0].head.contains("x-goog-if-generation-match: 0"));
    assert!(requests[1].head.contains("x-goog-if-generation-match: 7"));
}

/// Runs itself in a child process, because a test cannot safely change its own environment. There, the mock is the
/// only metadata service.
#[tokio::test]
async fn without_keys_the_chain_gives_credentials_once() {
    const SERVICE: &str = "AWS_EC2_METADATA_SERVICE_ENDPOINT";
    const IS_CHILD: &str = "BARNABAS_TEST_CHAIN";
    if let Ok(url) = std::env::var(IS_CHILD) {
        let store = open(&format!("url=s3://b endpoint={url}"));
        let (one, other) = tokio::join!(store.get("k", None, TIMEOUT), store.get("k", None, TIMEOUT));
        return assert_eq!(one.and(other).unwrap(), "role");
    }
    let lease =
        r#"{"AccessKeyId":"leased","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#;
    let mock = Mock::start(move |requests| {
        ok(if requests.last().unwrap().head.contains("/role ") { lease } else { "role" })
    });
    let child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "tests::faults::without_keys_the_chain_gives_credentials_once"])
        .env_clear()
        .envs([(SERVICE, &mock.url), (IS_CHILD, &mock.url)])
        .output()
        .unwrap();
    assert!(child.status.success(), "{}", String::from_utf8_lossy(&child.stdout));
    let requests = mock.requests();
    assert_eq!(requests.len(), 5);
    assert!(
        requests[4].head.contains("Credential=leased/") && requests[4].head.contains("security-token: t")
    );
}

#[tokio::test]
async fn an_upload_that_makes_progress_outlasts_its_timeout() {
    let timeout = Duration::from_secs(2);
    let mock = Mock::start(|_| ok(""));
    // One request, far larger than the buffers of its socket.
    let body = Bytes::from(vec![0; 96 << 20]);
    let bucket = open(&format!("{} checksum=none", mock.settings()));
    let of_bucket = bucket.put_if_absent("slow", body.clone(), timeout);

    let url = format!("{}/b/slow", mock.url).parse().unwrap();
    let of_sink = tokio::task::spawn_blocking(move || {
        crate::aws::Http::new(None, "", None)?.send("PUT", &url, Default::default(), &body, timeout)
    });
    of_bucket.await.unwrap();
    assert!(of_sink.await.unwrap().unwrap().is_success());
}

#[tokio::test]
async fn a_whole_result_without_entries_means_that_all_are_deleted() {
    for (body, is_deleted) in [
        ("<DeleteResult></DeleteResult>", true),
        ("<?xml version='1.0'?>\n<DeleteResult xmlns='http://a/'>\n</DeleteResult>\n", true),
        ("<DeleteResult xmlns='http://a/'/>", true),
        ("<DeleteResult xmlns='http://a/'>", false),
        ("<html></html>", false),
        ("", false),
    ] {
        let outcome = Mock::start(move |_| ok(body)).s3().delete(&["k".to_owned()], TIMEOUT).await;
        assert_eq!(outcome.is_ok(), is_deleted, "{body}");
    }
}

#[tokio::test]
async fn only_requests_that_create_an_object_ask_for_encryption() {
    let mock = multipart(|| ok(""), || error(403, "AccessDenied"));
    let store = open(&format!("{} sse.algorithm=aws:kms sse.kms.key.id=key", mock.settings()));
    store.put("k", vec![0], TIMEOUT).await.unwrap();
    store.put_if_absent("k", "a".into(), TIMEOUT).await.unwrap();
    store.get("k", None, TIMEOUT).await.unwrap();
    store.put("k", vec![0; TWO_PARTS], TIMEOUT).await.unwrap_err();
    mock.wait_for(ABORT).await;
    for Request { head, .. } in mock.requests() {
        let creates = head.starts_with("PUT /b/k ") || head.starts_with("POST /b/k?uploads");
        for part in ["encryption: aws:kms", "kms-key-id: key", ";x-amz-server-side-encryption;"] {
            assert_eq!(head.contains(part), creates, "{head}");
        }
    }
}

#[tokio::test]
async fn oss_and_cos_get_their_own_condition() {
    for vendor in ["oss", "cos"] {
        let mock = Mock::start(
            |requests| if requests.len() == 2 { error(409, "FileAlreadyExists") } else { ok("") },
        );
        let store = open(&format!("{} conditional.writes={vendor}", mock.settings()));
        let version = store.put_if_absent("k", "a".into(), TIMEOUT).await.unwrap();
        assert_eq!(store.put_if_absent("k", "b".into(), TIMEOUT).await, Err(Error::Conflict));
        let replaced = store.put_if_unchanged("k", "c".into(), &version, TIMEOUT).await;
        assert!(matches!(replaced, Err(Error::Refused(_))));
        store.put("k", vec![0], TIMEOUT).await.unwrap();
        let requests = mock.requests();
        // Once as a header, and once among the signed ones.
        assert_eq!(requests[0].head.matches(&format!("x-{vendor}-forbid-overwrite")).count(), 2);
        assert!(!requests[0].head.contains("if-none-match") && !requests[2].head.contains("forbid"));
    }
}
