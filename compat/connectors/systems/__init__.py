"""The other systems: one module installs, starts and kills each."""
