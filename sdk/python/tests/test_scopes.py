"""Which subjects and which days a call is about."""

from datetime import date
from pathlib import Path

import pytest
from own_node import wait_for_index
from stemedb import Memory
from stemedb.zone import local_zone


def test_a_prefix_covers_whole_segments_in_every_call(ann: Memory) -> None:
    own = ["scope://1", "scope://1/cat"]
    ann.say_all([(subject, "drinks", "tea") for subject in ["scope://1-b", *own, "scope://12"]])
    wait_for_index()
    assert [it.subject for it in ann.known("scope://1", limit=2)] == own
    assert [it.subject for it in ann.table("scope://1", limit=2)] == own
    assert sorted(it.subject for it in ann.search("tea", prefix="scope://1")) == own
    assert sorted(it.subject for it in ann.feed("scope://1", start="start", follow=False)) == own
    assert (ann.count("scope://1"), ann.count_by("drinks", "scope://1")) == (2, {"tea": 2})
    assert ann.count("scope://1", partial=True) == 4


def test_a_prefix_inside_a_name_and_an_empty_filter_are_warned_of(ann: Memory) -> None:
    ann.say("inside://adam", "drinks", "tea")
    with pytest.warns(UserWarning, match="any name that begins with inside://ada"):
        assert ann.count("inside://ada") == 1
    with pytest.warns(UserWarning, match="`subject` has no value"):
        assert ann.count("inside://", subject=None) == 1


def test_a_value_that_outlasts_its_restatement_is_warned_of_and_can_be_ended(ann: Memory) -> None:
    fact = ("ending://hal", "employer")
    ann.say(*fact, "Acme", period="since 2019")
    with pytest.warns(UserWarning, match="since 2019"):
        ann.say(*fact, "Acme", period="2019-2024")
    ann.end(*fact, on=date(2025, 1, 1))
    assert (ann.ask(*fact).value, ann.ask(*fact, valid_at="2024-12").value) == (None, "Acme")
    told = ann.feed(fact[0], start="start", follow=False)
    assert [claim.state for claim in told] == ["counts", "counts", "inactive"]
    ann.say_all([(*fact, "Helio")])
    past = ann.ask(*fact, valid_at="2024-12")
    assert (ann.ask(*fact).value, past.value) == ("Helio", "Acme")


def test_a_zone_without_a_name_keeps_its_summer_time(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "copy").write_bytes(Path("/usr/share/zoneinfo/Europe/London").read_bytes())
    monkeypatch.setenv("TZ", f":{tmp_path}/copy")
    assert local_zone().startswith("Europe/")
    monkeypatch.setenv("TZ", "CET-1CEST")
    assert local_zone().startswith("CET-1CEST;")
    monkeypatch.setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3")
    assert local_zone().startswith("CET-1CEST;M3.5.0;M10.5.0/3,")


def test_a_feed_starts_at_the_clusters_time_and_has_only_claims(ann: Memory) -> None:
    start = ann.now()
    ann.say("fed://1", "job", "Acme")
    assert [it.value for it in ann.feed("fed://", start=start, follow=False)] == ["Acme"]
    with pytest.raises(ValueError, match="claims"):
        list(ann.feed("fed://", kind="retraction"))


def test_an_unknown_argument_forgets_nothing(ann: Memory) -> None:
    ann.say("unknown://1", "job", "Acme")
    with pytest.raises(TypeError, match="property"):
        ann.forget("unknown://1", property="job")
    assert ann.end("unknown://1", "job", on="2999-06-30T12:00:00Z") == 1
    assert ann.ask("unknown://1", "job", valid_at="2999-06-30T11:00:00Z").value == "Acme"


def test_a_number_is_a_whole_id_also_without_claims(ann: Memory) -> None:
    ann.say_all([(f"ids://{name}", "is", 1) for name in ("1-old", "12", "a_", "a_b")])
    with pytest.warns(UserWarning, match="there is no subject ids://1"):
        assert ann.count("ids://1") == 0
    assert ann.count("ids://a_") == 1
    ann.say("order:12", "is", "open")
    with pytest.warns(UserWarning, match="there is no subject order:1"):
        assert ann.count("order:1") == 0


def test_an_option_that_is_none_has_its_default(ann: Memory) -> None:
    ann.say("default://hal", "employer", "Initrode", period="2019")
    wait_for_index()
    assert len(ann.search("Initrode", prefix="default://", valid_at=None)) == 1
    assert len(ann.history("default://hal", lens=None, valid_at=None)) == 1
