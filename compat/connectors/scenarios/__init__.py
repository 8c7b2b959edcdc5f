"""What `chaos.py` runs. Each module has a list `SCENARIOS`."""
