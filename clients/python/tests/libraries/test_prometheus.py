"""The recipe for metrics in the guide."""

from support.processes import PROGRAMS, guide_programs, run_python

FURTHER_EVENTS = """
record(holdfast.LossEvent("jobs:a", 1, "exclusive", 7, holdfast.LockLost(""), "revoked"))
record(holdfast.UnreachableEvent(""))
print(generate_latest().decode())
record(holdfast.RecoveredEvent(""))
print("after the outage:", outage.collect()[0].samples[0].value)
"""


def test_the_recipe_for_prometheus_counts_every_kind_of_event(url, monkeypatch):
    monkeypatch.setenv("HOLDFAST_ENDPOINTS", url)
    [recipe] = [example for example in guide_programs() if "prometheus_client" in example]
    result = run_python(PROGRAMS / "run_example.py", input=recipe + FURTHER_EVENTS)
    assert (result.returncode, result.stderr) == (0, "")
    assert {
        "ready",
        'holdfast_lock_wait_duration_seconds_count{category="invoices"} 1.0',
        'holdfast_lock_hold_duration_seconds_count{category="invoices"} 1.0',
        'holdfast_lock_hold_duration_seconds_sum{category="jobs"} 7.0',
        'holdfast_lock_losses_total{category="jobs",ended_by="revoked"} 1.0',
        "holdfast_client_unreachable 1.0",
        "after the outage: 0.0",
    } <= set(result.stdout.splitlines())
