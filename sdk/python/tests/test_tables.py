"""The resolved table, and its data frame."""

import pytest
from stemedb import Memory, RefusedError, Subject


def test_a_table_is_filtered_sorted_and_counted(ann: Memory, bob: Memory) -> None:
    for code, metres in (("CUZ", 3310), ("JUL", 3826), ("LIM", 34)):
        ann.say(f"strip://{code}", "elevation", metres, unit="m", confidence=0.9)
        ann.say(f"strip://{code}", "country", Subject("land://PE"))
    bob.say("strip://CUZ", "elevation", 10, unit="m")

    high = ann.table("strip://", where="elevation > 3 km", order="elevation desc", marks=True)
    assert isinstance(high[0]["country"], Subject)
    frame = high.to_pandas()[["subject", "elevation (m)", "elevation_contested"]]
    assert frame.to_numpy().tolist() == [["strip://JUL", 3826, False], ["strip://CUZ", 3310, True]]
    assert [list(row.cells) for row in ann.table("strip://", columns=["country"], limit=1)] == [
        ["country"]
    ]
    assert ann.count(where="country refers to land://PE") == 3
    assert ann.count_by("country", "strip://") == {"land://PE": 3}
    with pytest.warns(UserWarning, match="no value holds for height"):
        assert not ann.table("strip://", where="height > 1")
    with pytest.raises(RefusedError, match="elevation ~ 1"):
        ann.table(where="elevation ~ 1")
