"""Produces a record for each {"key": ...} on stdin, with librdkafka's partitioner.

keys_send.py HOST:PORT TOPIC
"""

import sys

from common import Record, produce, requests

if __name__ == "__main__":
    records = (Record(request["key"], b"theirs", {}) for request in requests())
    produce(sys.argv[1], sys.argv[2], records)
