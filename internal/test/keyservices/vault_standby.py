"""A proxy in front of Vault that shows new keys late, as a standby server of OpenBao does.

Usage: vault_standby.py PORT PORT_OF_VAULT
"""

import collections
import http.client
import http.server
import re
import sys

# How many reads miss a new key.
LAG = 2

stale_reads: collections.Counter[str] = collections.Counter()


class Standby(http.server.BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        if stale_reads[self.path] > 0:
            stale_reads[self.path] -= 1
            self.answer(404, b'{"errors": []}')
        else:
            self.answer(*self.ask_vault())

    def do_POST(self) -> None:
        status, body = self.ask_vault()
        new_key = re.fullmatch(r"(.+/keys/[^/]+)(/import)?", self.path)
        if new_key and status < 300:
            stale_reads[new_key[1]] = LAG
        self.answer(status, body)

    def do_PUT(self) -> None:
        self.do_POST()

    def do_DELETE(self) -> None:
        self.answer(*self.ask_vault())

    def ask_vault(self) -> tuple[int, bytes]:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        vault = http.client.HTTPConnection("127.0.0.1", int(sys.argv[2]))
        vault.request(self.command, self.path, body, dict(self.headers))
        response = vault.getresponse()
        return response.status, response.read()

    def answer(self, status: int, body: bytes) -> None:
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        self.wfile.write(body)


http.server.ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Standby).serve_forever()
