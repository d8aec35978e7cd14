"""The connections of a Client."""

import os
import socket
import ssl
import unittest
from unittest import mock

from goconsumer import ApiError, Client, NewJob


class ConnectionTest(unittest.TestCase):
    def test_requests_share_the_certificates_until_they_change(self) -> None:
        closed_port = self.enterContext(socket.socket())
        closed_port.bind(("127.0.0.1", 0))
        client = Client(f"https://127.0.0.1:{closed_port.getsockname()[1]}", "token")
        load = self.enterContext(
            mock.patch.object(ssl.SSLContext, "load_default_certs")
        )
        loads = []
        for seconds, file in [(0, "a"), (1, "a"), (2, "a"), (3, "b"), (60, "b")]:
            with (
                mock.patch("time.monotonic", return_value=seconds),
                mock.patch.dict(os.environ, SSL_CERT_FILE=file),
                self.assertRaises(ApiError),
            ):
                client.publish(NewJob("t", {}))
            loads.append(load.call_count)
        self.assertEqual(loads, [1, 1, 1, 2, 3])
