"""A certificate authority, and certificates for `localhost` and for a client, made with OpenSSL."""

import pathlib
import subprocess


class Certificates:
    """All files are PEM. The client's common name is `client`."""

    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir(parents=True)
        self.authority = folder / "authority.crt"
        self.server, self.server_key = folder / "localhost.crt", folder / "localhost.key"
        self.client, self.client_key = folder / "client.crt", folder / "client.key"
        signed = ["-CA", "authority.crt", "-CAkey", "authority.key", "-addext", "basicConstraints=CA:FALSE"]
        names = ["-addext", "subjectAltName=DNS:localhost,IP:127.0.0.1"]
        for name, more in [("authority", []), ("localhost", signed + names), ("client", signed)]:
            new = ["-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", f"/CN={name}"]
            files = ["-keyout", f"{name}.key", "-out", f"{name}.crt"]
            subprocess.run(["openssl", "req", *new, *files, *more], cwd=folder, check=True, capture_output=True)
            # The servers run as other users.
            (folder / f"{name}.key").chmod(0o644)
