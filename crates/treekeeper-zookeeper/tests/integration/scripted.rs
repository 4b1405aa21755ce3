//! The session against servers that memkeeper does not imitate, frame by frame, and against the clock.

use std::sync::Arc;
use std::time::Duration;

use memkeeper::database::{AddWatchMode, ErrorCode, Request, SessionId};
use memkeeper::wire::{self, Frame, Operation, client::Greeting};
use treekeeper_zookeeper::sasl::{DigestMd5, SaslError, SaslStep};
use treekeeper_zookeeper::session::{Call, Output, Session, WatchId};
use treekeeper_zookeeper::{End, Error, Options, State};

use super::world::NOW;

const GREETING: Greeting = Greeting {
    session: SessionId(7),
    password: [9; 16],
    timeout: 9_000,
};

fn greeted(options: &Options, greeting: &Greeting) -> Session<u8> {
    let mut session = Session::new(options);
    session.greeted(greeting, false, NOW);
    session
}

fn connected() -> Session<u8> {
    let mut session = greeted(&Options::new("unused"), &GREETING);
    assert_eq!(outputs(&mut session), [Output::State(State::Connected)]);
    session
}

fn outputs(session: &mut Session<u8>) -> Vec<Output<u8>> {
    std::iter::from_fn(|| session.poll()).collect()
}

/// Returns the operations that the session has sent since this was asked last.
fn sent(session: &mut Session<u8>) -> Vec<Operation> {
    let (bytes, mut operations) = (session.take_outgoing(), Vec::new());
    let mut rest = &bytes[..];
    while let Ok(Frame::Whole { message, used }) = wire::next_frame(rest, wire::FRAME_BYTES_MAX) {
        operations.extend(Operation::from_code(wire::decode_header(message).unwrap().0.code));
        rest = &rest[used..];
    }
    operations
}

fn answer(session: &mut Session<u8>, xid: i32, error: i32, body: &[u8]) {
    let message = [&xid.to_be_bytes()[..], &[0; 8], &error.to_be_bytes(), body].concat();
    let length = i32::try_from(message.len()).unwrap();
    session.receive(&[&length.to_be_bytes()[..], &message].concat(), NOW);
}

fn read() -> Call {
    let path = "/a".to_owned();
    Call::new(&Request::GetAcl { path })
}

fn with_sasl() -> Options {
    let (user, password) = (String::new(), String::new());
    Options {
        sasl: Some(Arc::new(DigestMd5 { user, password })),
        ..Options::new("unused")
    }
}

/// Plays a login up to the server's reply to the second response, which has this body.
fn log_in(session: &mut Session<u8>, second: SaslStep, last_body: &[u8]) {
    session.respond(Ok(SaslStep::Respond(Vec::new())), NOW);
    answer(session, 0, 0, b"\0\0\0\x01c");
    assert_eq!(outputs(session).last(), Some(&Output::Challenge(b"c".to_vec())));
    session.respond(Ok(second), NOW);
    assert_eq!(
        sent(session),
        [Operation::Sasl; 2],
        "nothing else is sent before the login"
    );
    answer(session, 0, 0, last_body);
}

const NULL: &[u8] = &[0xff; 4];

#[test]
fn silent_sasl_failure_after_a_reconnect_ends_the_session() {
    let mut session = greeted(&with_sasl(), &GREETING);
    log_in(&mut session, SaslStep::Respond(vec![1]), b"\0\0\0\x01p");
    session.respond(Ok(SaslStep::Done), NOW);
    assert_eq!(
        outputs(&mut session).last(),
        Some(&Output::State(State::Connected))
    );

    session.disconnected();
    session.submit(read(), 1);
    session.greeted(&GREETING, false, NOW);
    log_in(&mut session, SaslStep::Respond(vec![1]), NULL);
    let expected = [
        Output::State(State::Ended(End::AuthFailed)),
        Output::Reply(1, Err(Error::Ended(End::AuthFailed))),
    ];
    assert_eq!(outputs(&mut session), expected);
    assert_eq!(
        sent(&mut session),
        [Operation::CloseSession],
        "the request is never sent anonymously"
    );
}

#[test]
fn final_sasl_response_completes_the_login_without_a_challenge() {
    let mut session = greeted(&with_sasl(), &GREETING);
    log_in(&mut session, SaslStep::Finish(vec![1]), NULL);
    assert_eq!(outputs(&mut session), [Output::State(State::Connected)]);
}

#[test]
fn unavailable_sasl_mechanism_drops_the_connection_but_keeps_the_session() {
    let mut session = greeted(&with_sasl(), &GREETING);
    session.respond(Err(SaslError::Unavailable(String::new())), NOW);
    assert!(!session.has_connection() && !session.has_ended());
    session.greeted(&GREETING, false, NOW);
    session.respond(Err(SaslError::Failed(String::new())), NOW);
    assert!(session.has_ended());
}

#[test]
fn session_is_closed_when_login_fails_for_the_whole_timeout() {
    let mut session = greeted(&with_sasl(), &GREETING);
    session.respond(Err(SaslError::Unavailable(String::new())), NOW);
    let later = NOW + session.timeout();
    session.greeted(&GREETING, false, later);
    session.respond(Err(SaslError::Unavailable(String::new())), later);
    assert!(session.has_ended());
    assert_eq!(sent(&mut session), [Operation::CloseSession]);
}

#[test]
fn busy_session_pings_every_third_of_its_timeout() {
    let mut session = connected();
    let mut pings = Vec::new();
    for second in 1..6 {
        session.submit(read(), 1);
        session.tick(NOW + Duration::from_secs(second));
        pings.extend(sent(&mut session).contains(&Operation::Ping).then_some(second));
    }
    assert_eq!(pings, [3]);
}

#[test]
fn unresponsive_server_triggers_ping_then_reconnect_then_expiry() {
    let mut session = connected();
    let mut next = || {
        let deadline = session.deadline().unwrap();
        session.tick(deadline);
        (deadline.as_secs(), sent(&mut session), outputs(&mut session))
    };
    assert_eq!(next(), (3, vec![Operation::Ping], vec![]));
    assert_eq!(next(), (6, vec![], vec![Output::State(State::Connecting)]));
    assert_eq!(
        next(),
        (12, vec![], vec![Output::State(State::Ended(End::Expired))])
    );
    assert_eq!(session.deadline(), None::<Duration>);
}

#[test]
fn newer_operations_are_not_sent_after_an_unimplemented_error() {
    let mut session = connected();
    let watch = |id| Call::add_watch(WatchId(id), "/a".to_owned(), AddWatchMode::Persistent);
    let unimplemented = || Err(Error::Server(ErrorCode::Unimplemented));
    session.submit(read(), 1);
    session.submit(watch(2), 2);
    // The refusal overtakes the reply to the read.
    answer(&mut session, 2, ErrorCode::Unimplemented.code(), b"");
    let said = outputs(&mut session);
    assert!(
        said.contains(&Output::Reply(1, Err(Error::ConnectionLoss))),
        "{said:?}"
    );
    assert!(said.contains(&Output::Reply(2, unimplemented())), "{said:?}");
    session.greeted(&GREETING, false, NOW);
    session.submit(watch(3), 3);
    session.submit(Call::new(&Request::WhoAmI), 4);
    assert_eq!(sent(&mut session), []);
    assert_eq!(
        outputs(&mut session)[1..],
        [3, 4].map(|token| Output::Reply(token, unimplemented()))
    );
}

#[test]
fn error_codes_map_to_typed_errors_and_unknown_codes_are_indefinite() {
    for code in (-130..0).chain([1, i32::MIN]) {
        let mut session = connected();
        session.submit(read(), 1);
        answer(&mut session, 1, code, b"");
        let Some(Output::Reply(1, Err(error))) = outputs(&mut session).pop() else {
            panic!("{code} is no error");
        };
        let expected = match (code, ErrorCode::from_code(code)) {
            (-112, _) => Error::Ended(End::Expired),
            (-124, _) => Error::Ended(End::AuthRequired),
            (-4 | -118, _) => Error::ConnectionLoss,
            (_, known) => known.map_or(Error::UnknownCode(code), Error::Server),
        };
        assert_eq!(error, expected);
        assert!(
            !error.is_definite() || matches!(error, Error::Server(_)),
            "{code}"
        );
    }
}

#[test]
fn oversized_reply_is_rejected_by_its_length_prefix() {
    let mut session = connected();
    session.submit(read(), 1);
    session.receive(&i32::MAX.to_be_bytes(), NOW);
    assert_eq!(
        outputs(&mut session).pop(),
        Some(Output::Reply(1, Err(Error::ReplyTooLong)))
    );
    assert!(!session.has_connection());
}

#[test]
fn abandoned_request_is_never_sent() {
    let mut session = connected();
    session.disconnected();
    session.submit(read(), 1);
    session.submit(Call::new(&Request::WhoAmI), 2);
    session.abandon(|token| *token == 1);
    session.greeted(&GREETING, false, NOW);
    assert_eq!(sent(&mut session), [Operation::WhoAmI]);
}

#[test]
fn many_watches_are_restored_in_size_limited_requests() {
    let mut session = connected();
    for number in 0..3_000 {
        let path = format!("/{number:0500}");
        session.submit(
            Call::add_watch(WatchId(number), path, AddWatchMode::Persistent),
            0,
        );
        answer(&mut session, i32::try_from(number).unwrap() + 1, 0, &[0; 4]);
    }
    session.disconnected();
    session.greeted(&GREETING, false, NOW);
    assert_eq!(sent(&mut session), [Operation::SetWatches2; 12]);
}
