"""An adapter for each built-in connector, through which `tests/test_rules.py` checks the rules that all must keep."""
