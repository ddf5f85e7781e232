use super::*;
use crate::situation::at;

/// Longest turn, seconds.
const LIMIT: i64 = 600;

/// What becomes of these restarts, by leases as they were written, after a restore that ended at second 0.
fn go_on(
    restarts: &KubeletRestarts,
    leases: &[(&str, i64)],
    seen: Option<&ObservedWorker>,
    second: i64,
) -> KubeletRestarts {
    let lease = |(node, second): &(&str, i64)| NodeLease { node: (*node).into(), renewed: Some(at(*second)) };
    let leases: Vec<NodeLease> = leases.iter().map(lease).collect();
    KubeletRestartInput { workers: leases.iter().collect(), ended: at(0), seen, now: at(second) }.go_on(restarts)
}

fn seen(node: &str, is_ready: bool, standing: Option<KubeletPodState>) -> ObservedWorker {
    let pod = |standing| ObservedKubeletPod { name: format!("pod-{node}"), node: node.into(), standing };
    ObservedWorker { node: node.into(), is_ready, pods: standing.map(pod).into_iter().collect() }
}

/// One was restarted, and this one has its turn since second 100.
fn turn(node: &str) -> KubeletRestarts {
    KubeletRestarts {
        restarted: 1,
        node_name: Some(node.into()),
        start_time: Some(Time(at(100))),
        ..KubeletRestarts::default()
    }
}

#[test]
fn a_turn_ends_when_the_worker_is_back_and_the_last_when_one_is_not() {
    let succeeded = || Some(KubeletPodState::Succeeded(at(110)));
    let waiting = || Some(KubeletPodState::Waiting("ImagePullBackOff".into()));
    let failed = || Some(KubeletPodState::Failed("kubelet.service is inactive".into()));
    // The pod, when the kubelet wrote last, whether the node is Ready, now; and why it ends, if it does so badly.
    let (back, goes_on, late) = (Some(None), None, 100 + LIMIT);
    let table = [
        (succeeded(), 116, true, 120, back),
        (succeeded(), 115, true, 120, goes_on),
        (succeeded(), 116, false, 120, goes_on),
        (succeeded(), 116, false, late, Some(Some("the node is not Ready"))),
        (succeeded(), 109, true, late, Some(Some("has not renewed its lease since"))),
        (waiting(), 116, true, late - 1, goes_on),
        (waiting(), 116, true, late, Some(Some("ImagePullBackOff"))),
        (failed(), 116, true, 120, Some(Some("kubelet.service is inactive"))),
        (None, 116, true, 120, goes_on),
        (None, 116, true, late, Some(Some("was not found"))),
    ];
    for (pod, written, is_ready, now, expected) in table {
        let before = turn("w2");
        let seen = seen("w2", is_ready, pod);
        let after = go_on(&before, &[("w1", 90), ("w2", written), ("w3", 90)], Some(&seen), now);
        match expected {
            None => assert_eq!(after, before, "{seen:?}"),
            Some(None) => {
                assert_eq!((after.restarted, after.start_time, after.completion_time), (2, None, None), "{seen:?}");
            }
            Some(Some(words)) => {
                assert!(after.problem.as_ref().is_some_and(|problem| problem.contains(words)), "{after:?}");
                assert_eq!((after.restarted, after.completion_time), (1, Some(Time(at(now)))), "{seen:?}");
            }
        }
    }
}

#[test]
fn turns_go_by_name_and_pass_over_who_was_away_before() {
    let leases = [("w1", 10), ("w2", -500), ("w3", 10)];
    let none = KubeletRestarts::default();
    let first = go_on(&none, &leases, Some(&seen("w1", true, None)), 20);
    assert_eq!((first.node_name, first.start_time), (Some("w1".into()), Some(Time(at(20)))));
    assert_eq!(go_on(&none, &leases, None, 20), none, "nobody has looked at it yet");
    let done = KubeletRestarts { restarted: 1, node_name: Some("w1".into()), ..KubeletRestarts::default() };
    let silent = seen("w2", true, None);
    assert_eq!(go_on(&done, &leases, Some(&silent), 59), done, "it may still be heard of");
    let passed = go_on(&done, &leases, Some(&silent), 60);
    assert_eq!((&passed.node_name, &passed.skipped), (&Some("w2".into()), &vec!["w2".into()]));
    let last = go_on(&passed, &leases, Some(&seen("w3", false, None)), 70);
    assert_eq!((last.skipped.len(), &last.completion_time), (2, &Some(Time(at(70)))), "not Ready, and the last");
    assert!(
        describe_restarts(&last).contains("skipped because their lease is not renewed or they are not Ready: w2, w3")
    );
    let nobody = go_on(&none, &[], None, 20);
    assert!(nobody.completion_time.is_some() && nobody.problem.is_none());
}

#[test]
fn long_words_of_a_problem_fit_into_the_status() {
    let failed = seen("w1", true, Some(KubeletPodState::Failed("ü".repeat(5_000))));
    let after = go_on(&turn("w1"), &[("w1", 90)], Some(&failed), 120);
    assert_eq!(after.problem.unwrap().chars().count(), LONGEST);
}
