"""Stands in for the cluster's DNS server, with the EndpointSlices of the real controller as its records."""

import collections
import socket
import socketserver
import struct

SUFFIX = ".svc.cluster.local"
HEADER_BYTES, TYPE_A, NO_SUCH_NAME = 12, 1, 3


class Query(socketserver.BaseRequestHandler):
    def handle(self):
        query, sender = self.request
        labels, at = [], HEADER_BYTES
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        found = self.server.addresses(".".join(labels).lower())
        self.server.queries[self.client_address[0]] += 1
        answers = found if struct.unpack_from("!H", query, at + 1)[0] == TYPE_A else []
        header = query[:2] + struct.pack("!5H", 0x8580 | (0 if found else NO_SUCH_NAME), 1, len(answers), 0, 0)
        records = (struct.pack("!3HIH", 0xC000 | HEADER_BYTES, TYPE_A, 1, 5, 4) + socket.inet_aton(answer) for answer in answers)
        sender.sendto(header + query[HEADER_BYTES:at + 5] + b"".join(records), self.client_address)


class ClusterDns(socketserver.UDPServer):
    """There is no kube-proxy, so the name of any Service leads straight to its ready pods."""

    def __init__(self, address, api):
        super().__init__((address, 53), Query)
        self._api = api
        self.late = False  # while true, no name exists
        self.queries = collections.Counter()  # by the address that asked

    def addresses(self, name):
        labels = name.removesuffix(SUFFIX).split(".")
        if self.late or not name.endswith(SUFFIX) or len(labels) not in (2, 3):
            return []
        *host, service, namespace = labels
        slices = self._api.items(f"/apis/discovery.k8s.io/v1/namespaces/{namespace}/endpointslices"
                                 f"?labelSelector=kubernetes.io/service-name={service}")
        return [endpoint["addresses"][0] for part in slices for endpoint in part["endpoints"] or []
                if endpoint["conditions"]["ready"] and host in ([], [endpoint.get("hostname")])]
