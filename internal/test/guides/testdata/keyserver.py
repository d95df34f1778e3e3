"""A key server on loopback that speaks just enough HKP to store a certificate and give it out.

gpg merges the uploads in the keyring that GNUPGHOME names. Unlike a real server, this server
confirms no addresses and drops no user IDs.
"""

import contextlib
import subprocess
from http.server import BaseHTTPRequestHandler, HTTPServer
from urllib.parse import parse_qs, urlsplit


def gpg(*arguments, text=""):
    return subprocess.run(["gpg", "--no-autostart", *arguments], input=text.encode(), capture_output=True)


class KeyServer(BaseHTTPRequestHandler):
    def do_POST(self):
        form = parse_qs(self.rfile.read(int(self.headers["Content-Length"])).decode())
        if self.path != "/pks/add" or "keytext" not in form:
            return self.send_error(400)
        if gpg("--import", text=form["keytext"][0]).returncode != 0:
            return self.send_error(422)
        self.answer(b"")

    def do_GET(self):
        url = urlsplit(self.path)
        query = parse_qs(url.query)
        if url.path != "/pks/lookup" or query.get("op") != ["get"] or "search" not in query:
            return self.send_error(400)
        certificate = gpg("--armor", "--export", "--", query["search"][0]).stdout
        if not certificate:
            return self.send_error(404)
        self.answer(certificate)

    def answer(self, body):
        self.send_response(200)
        self.end_headers()
        self.wfile.write(body)


with HTTPServer(("127.0.0.1", 11371), KeyServer) as server, contextlib.suppress(KeyboardInterrupt):
    print("Serving HTTP", flush=True)
    server.serve_forever()
