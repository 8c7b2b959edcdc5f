"""Measurements. `python -m benches.NAME` runs one."""
