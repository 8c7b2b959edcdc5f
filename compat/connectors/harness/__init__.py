"""Starts brokers, workers and other servers as private processes on loopback."""
