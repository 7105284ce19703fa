mod worlds;

use super::*;
use expect_test::expect_file;

const A: NodeId = NodeId(0xa);
const B: NodeId = NodeId(0xb);
const C: NodeId = NodeId(0xc);
const D: NodeId = NodeId(0xd);

fn settings(expect: usize) -> Settings {
    Settings {
        bootstrap_expect: expect,
        ask_every: Millis(200),
        settle: Millis(500),
        forget_after: Millis(3_000),
        silence_max: Millis(10_000),
    }
}

fn list(nodes: &[NodeId]) -> FoundingList {
    FoundingList::new(nodes.iter().copied().collect())
}

fn fresh(from: NodeId) -> Input {
    Input::Received {
        from,
        standing: FoundingState::Fresh { expect: 3 },
    }
}

fn promised(from: NodeId, nodes: &[NodeId]) -> Input {
    Input::Received {
        from,
        standing: FoundingState::Promised(list(nodes)),
    }
}

/// Node A, which expects three founders, and all its outputs except requests.
struct FoundingStory {
    founding: Founding,
    out: Vec<Output>,
}

impl FoundingStory {
    fn begin(kept: FoundingPromise) -> Self {
        Self::begin_with(settings(3), kept)
    }

    fn begin_with(settings: Settings, kept: FoundingPromise) -> Self {
        let mut out = Vec::new();
        let founding = Founding::start(A, settings, kept, Millis(0), &mut out);
        Self { founding, out }.quiet()
    }

    fn quiet(mut self) -> Self {
        self.out
            .retain(|output| !matches!(output, Output::Ask(_) | Output::AskSeeds));
        self
    }

    fn then(mut self, at: u64, input: Input) -> Self {
        self.founding.handle(input, Millis(at), &mut self.out);
        self.quiet()
    }

    #[track_caller]
    fn gives(self, expected: &[Output]) {
        assert_eq!(self.out, expected);
    }

    /// The text that an operator reads at the end.
    fn tells(&self) -> String {
        self.founding
            .trouble()
            .map(|trouble| format!("{trouble}\n"))
            .unwrap_or_default()
    }
}

#[test]
fn three_fresh_nodes_promise_and_then_found() {
    let story = FoundingStory::begin(FoundingPromise::Nothing)
        .then(10, fresh(B))
        .then(20, fresh(C))
        .then(400, Input::Tick)
        .then(520, Input::Tick)
        .then(530, promised(B, &[A, B, C]))
        .then(540, Input::Persisted)
        .then(550, promised(C, &[A, B, C]));
    assert_eq!(
        story.founding.standing(),
        FoundingState::Promised(list(&[A, B, C])),
        "not yet on disk"
    );
    let all = list(&[A, B, C]);
    story.then(560, Input::Persisted).gives(&[
        Output::Persist(FoundingPromise::Promise(all.clone())),
        Output::Persist(FoundingPromise::Founded(all.clone())),
        Output::Start(all),
    ]);
}

#[test]
fn a_promise_that_is_not_on_disk_is_not_announced() {
    let story = FoundingStory::begin(FoundingPromise::Nothing).then(0, promised(B, &[A, B, C]));
    assert_eq!(
        story.founding.standing(),
        FoundingState::Fresh { expect: 3 }
    );
    assert_eq!(
        story.then(1, Input::Persisted).founding.standing(),
        FoundingState::Promised(list(&[A, B, C]))
    );
}

#[test]
fn another_nodes_promise_is_adopted_at_once() {
    FoundingStory::begin(FoundingPromise::Nothing)
        .then(0, promised(B, &[A, B, C]))
        .gives(&[Output::Persist(FoundingPromise::Promise(list(&[A, B, C])))]);
}

#[test]
fn a_founded_node_starts_again_after_a_restart_without_requests() {
    let story = FoundingStory::begin(FoundingPromise::Founded(list(&[A, B, C])));
    assert_eq!(story.founding.wake_at(), None);
    story
        .then(5, promised(B, &[B, D]))
        .gives(&[Output::Start(list(&[A, B, C]))]);
}

#[test]
fn a_node_founds_when_a_peer_reports_its_list_as_founded() {
    let standing = FoundingState::Founded(list(&[A, B, C]).cluster());
    FoundingStory::begin(FoundingPromise::Promise(list(&[A, B, C])))
        .then(0, Input::Received { from: B, standing })
        .gives(&[Output::Persist(FoundingPromise::Founded(list(&[A, B, C])))]);
}

#[test]
fn an_old_message_does_not_take_a_promise_back() {
    let story = FoundingStory::begin(FoundingPromise::Promise(list(&[A, B, C])))
        .then(0, promised(B, &[A, B, C]))
        .then(1, fresh(B))
        .then(2, promised(C, &[A, B, C]));
    story.gives(&[Output::Persist(FoundingPromise::Founded(list(&[A, B, C])))]);
}

#[test]
fn a_node_gone_for_good_makes_room_for_another() {
    let story = FoundingStory::begin(FoundingPromise::Nothing)
        .then(0, fresh(B))
        .then(400, fresh(D))
        .then(3_700, fresh(B));
    let story = story
        .then(3_800, fresh(C))
        .then(4_100, Input::Tick)
        .then(4_400, Input::Tick);
    story.gives(&[Output::Persist(FoundingPromise::Promise(list(&[A, B, C])))]);
}

#[test]
fn a_fresh_node_asks_the_seeds_and_all_nodes_that_it_knows() {
    let mut out = Vec::new();
    let mut founding = Founding::start(
        A,
        settings(3),
        FoundingPromise::Nothing,
        Millis(0),
        &mut out,
    );
    founding.handle(Input::Named(C), Millis(1), &mut out);
    founding.handle(Input::Named(A), Millis(1), &mut out);
    founding.handle(fresh(B), Millis(2), &mut out);
    assert_eq!(out, [Output::AskSeeds]);
    assert_eq!(founding.wake_at(), Some(Millis(200)));
    founding.handle(Input::Tick, Millis(200), &mut out);
    assert_eq!(out[1..], [Output::AskSeeds, Output::Ask(B), Output::Ask(C)]);
}

#[test]
fn a_node_that_expects_only_itself_founds_at_once() {
    let mut out = Vec::new();
    let alone = Settings {
        settle: Millis(0),
        ..settings(1)
    };
    let mut founding = Founding::start(A, alone, FoundingPromise::Nothing, Millis(0), &mut out);
    founding.handle(Input::Persisted, Millis(1), &mut out);
    founding.handle(Input::Persisted, Millis(2), &mut out);
    out.retain(|output| *output != Output::AskSeeds);
    let me = list(&[A]);
    assert_eq!(
        out,
        [
            Output::Persist(FoundingPromise::Promise(me.clone())),
            Output::Persist(FoundingPromise::Founded(me.clone())),
            Output::Start(me)
        ]
    );
}

fn joining(kept: FoundingPromise) -> FoundingStory {
    FoundingStory::begin_with(settings(0), kept)
}

#[test]
fn a_node_that_only_joins_waits_for_the_cluster_that_admits_it() {
    let cluster = ClusterId([7; 16]);
    let exists = FoundingTrouble::Exists { cluster, me: A };
    let story = joining(FoundingPromise::Nothing)
        .then(0, fresh(B))
        .then(900, fresh(C))
        .then(
            2_000,
            Input::Received {
                from: D,
                standing: FoundingState::Founded(cluster),
            },
        )
        .then(2_100, Input::Admitted(cluster))
        .then(2_200, Input::Admitted(ClusterId([8; 16])));
    assert_eq!(
        story.founding.standing(),
        FoundingState::Fresh { expect: 0 },
        "not yet on disk"
    );
    let story = story.then(2_300, Input::Persisted);
    assert_eq!(
        (story.founding.standing(), story.founding.wake_at()),
        (FoundingState::Founded(cluster), None)
    );
    story.gives(&[
        Output::Trouble(exists),
        Output::Persist(FoundingPromise::Joined(cluster)),
        Output::Join(cluster),
    ]);
    joining(FoundingPromise::Joined(cluster)).gives(&[Output::Join(cluster)]);
}

#[test]
fn a_node_that_waits_to_be_admitted_asks_as_few_nodes_a_second_in_any_cluster() {
    for members in [3, 30] {
        let mut out = Vec::new();
        let kept = FoundingPromise::Nothing;
        let mut founding = Founding::start(A, settings(0), kept, Millis(0), &mut out);
        for member in 0..members {
            let from = NodeId(0x100 + member);
            let standing = FoundingState::Founded(ClusterId([7; 16]));
            founding.handle(Input::Received { from, standing }, Millis(0), &mut out);
        }
        while let Some(now) = founding.wake_at().filter(|now| *now < Millis(60_000)) {
            founding.handle(Input::Tick, now, &mut out);
        }
        out.retain(|output| matches!(output, Output::Ask(_)));
        assert_eq!(out.len(), 300, "of {members} members");
    }
}

#[test]
fn a_node_that_promised_never_joins_and_one_that_only_joins_is_no_founder() {
    let promise = || FoundingStory::begin(FoundingPromise::Promise(list(&[A, B, C])));
    promise()
        .then(0, Input::Admitted(ClusterId([7; 16])))
        .gives(&[]);
    let joins = |from| Input::Received {
        from,
        standing: FoundingState::Fresh { expect: 0 },
    };
    let story = FoundingStory::begin(FoundingPromise::Nothing)
        .then(0, fresh(B))
        .then(0, fresh(C))
        .then(0, joins(D))
        .then(500, Input::Tick);
    story.gives(&[Output::Persist(FoundingPromise::Promise(list(&[A, B, C])))]);
}

#[test]
fn an_operator_reads_why_nothing_is_founded() {
    let start = || FoundingStory::begin(FoundingPromise::Nothing);
    let stories = [
        start().then(10_000, fresh(B)),
        start()
            .then(0, fresh(B))
            .then(0, fresh(C))
            .then(0, fresh(D)),
        start()
            .then(0, promised(B, &[A, B, C]))
            .then(1, Input::Persisted)
            .then(10_001, fresh(B)),
        start().then(
            0,
            Input::Received {
                from: B,
                standing: FoundingState::Fresh { expect: 5 },
            },
        ),
        start().then(0, promised(B, &[B, C, D])),
        start().then(0, promised(B, &[A, B])),
        start().then(
            0,
            Input::Received {
                from: B,
                standing: FoundingState::Founded(ClusterId([7; 16])),
            },
        ),
        FoundingStory::begin(FoundingPromise::Promise(list(&[A, B, C]))).then(0, promised(D, &[D])),
        start().then(0, fresh(D)).then(1, promised(B, &[A, B, C])),
        FoundingStory::begin(FoundingPromise::Promise(list(&[A, B, C])))
            .then(9_999, fresh(B))
            .then(10_000, fresh(C)),
        joining(FoundingPromise::Nothing).then(10_000, fresh(B)),
    ];
    expect_file!["snapshots/troubles.txt"].assert_eq(&stories.map(|story| story.tells()).concat());
}
