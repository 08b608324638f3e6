"""Reads the name of an app from each line, calls the app, and prints the result as a line:
"ok APP MACHINE", "stopped APP MACHINE" or "failed REASON".

client.py grpc       proxyless gRPC; GRPC_XDS_BOOTSTRAP names the edge. The path of a
                     method may follow the name
client.py libc PORT  HTTP, to an address that getaddrinfo returns
"""
import http.client
import random
import socket
import sys

OPTIONS = [("grpc.enable_http_proxy", 0), ("grpc.keepalive_time_ms", 300_000), ("grpc.keepalive_timeout_ms", 5_000)]
channels = {}


def identity(headers):
    return headers["firebreak-app"] + " " + headers["firebreak-machine"]


def by_grpc(app, method="/lab.Machine/Hello"):
    import grpc

    if app not in channels:
        channels[app] = grpc.insecure_channel("xds:///" + app, options=OPTIONS)
    try:
        _, call = channels[app].unary_unary(method).with_call(b"", timeout=30)
        return "ok " + identity(dict(call.initial_metadata()))
    except grpc.RpcError as e:
        if e.code() != grpc.StatusCode.NOT_FOUND:
            raise
        return "stopped " + identity(dict(e.initial_metadata()))


def by_libc(app):
    found = socket.getaddrinfo(app + ".firebreak.internal", int(sys.argv[2]), type=socket.SOCK_STREAM)
    conn = http.client.HTTPConnection(*random.choice(found)[4], timeout=30)
    conn.request("GET", "/")
    response = conn.getresponse()
    conn.close()
    return {200: "ok ", 410: "stopped "}[response.status] + identity(response.headers)


for line in sys.stdin:
    try:
        result = {"grpc": by_grpc, "libc": by_libc}[sys.argv[1]](*line.split())
    except Exception as e:
        result = "failed " + " ".join(repr(e).split())
    print(result, flush=True)
