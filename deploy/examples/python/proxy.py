"""A reverse proxy that gets its pools from a Firebreak edge. A request for shop.example.com goes to the app shop.
Usage: proxy.py EDGE_ADDRESS LISTEN_ADDRESS APP..."""
import asyncio, contextlib, random, sys
import aiohttp, aiohttp.web as web, grpc, yarl
import pool_pb2, pool_pb2_grpc

HOP_BY_HOP = {"connection", "expect", "keep-alive", "proxy-authorization", "te", "transfer-encoding", "upgrade"}
edge, listen, *apps = sys.argv[1:]
pools = {}  # by app: the latest Pool message
endpoints = {app: {} for app in apps}  # by app, then by key

def apply(pool):
    pools[pool.name] = pool
    for key in list(endpoints[pool.name]) if pool.replace else pool.removed_endpoints:
        endpoints[pool.name].pop(key, None)
    endpoints[pool.name].update({e.key: e for e in pool.endpoints})
    shares = [f"{r.name} {r.share:.0%}" for r in pool.regions]
    print(f"{pool.name}: endpoints {len(endpoints[pool.name])}", *shares, sep=", ", file=sys.stderr)

def choose(app):
    """Returns the endpoints in the order to try them. Sorting by expovariate(weight) is a draw by weight."""
    if not endpoints[app]:
        return []
    [region] = random.choices([r.name for r in pools[app].regions], [r.share for r in pools[app].regions])
    return sorted(endpoints[app].values(), key=lambda e: (e.backup, e.region != region, random.expovariate(e.weight)))

async def follow(stream):
    await stream.write(pool_pb2.WatchPoolsRequest(client="proxy.py", add_pools=apps, canary=True))
    update = []
    async for message in stream:
        for refusal in message.refusals:
            print(f"{refusal.pool}: refused: {refusal.reason}", file=sys.stderr)
        update += message.pools
        if not message.more:
            for pool in update:  # no await in this loop, so no request sees half an update
                apply(pool)
            update = []
        if message.HasField("check"):  # requests share this event loop: if they hang it, no answer is sent
            for app in message.check.pools:
                choose(app)
            await stream.write(pool_pb2.WatchPoolsRequest(answer=pool_pb2.Answer(check=message.check.id)))

def end_to_end(headers):
    return [(name, value) for name, value in headers.items() if name.lower() not in HOP_BY_HOP]

async def forward(request, client):
    app = request.host.lower().split(":")[0].split(".")[0]
    if app not in apps or (app in pools and pools[app].no_machines):
        return web.Response(status=404, text="no such app\n")
    body = await request.read()
    for e in choose(app):
        scheme = "https" if e.protocol == "https" else "http"
        url = yarl.URL(f"{scheme}://{e.address}/{request.rel_url.raw_path_qs.removeprefix('/')}", encoded=True)
        try:
            async with client.request(request.method, url, headers=end_to_end(request.headers), ssl=False,
                                      data=body or None, allow_redirects=False, auto_decompress=False) as answer:
                return web.Response(status=answer.status, headers=end_to_end(answer.headers), body=await answer.read())
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError):
            continue  # nothing was sent, so it is safe to try the next endpoint
        except aiohttp.ClientError:
            return web.Response(status=502, text="the machine did not answer\n")
    return web.Response(status=503, text="no machine is available\n")

async def main():
    client = aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(limit=0, force_close=True), cookie_jar=aiohttp.DummyCookieJar(),
        timeout=aiohttp.ClientTimeout(sock_connect=5, sock_read=60), skip_auto_headers=["Accept-Encoding"])
    client._retry_connection = False  # or a GET that crashes its machine would be sent on to all the others
    server = web.Server(lambda request: forward(request, client), auto_decompress=False)
    await asyncio.get_running_loop().create_server(server, *listen.rsplit(":", 1))
    while True:  # the pools outlive a stream, so requests are served while the edge is away
        async with grpc.aio.insecure_channel(edge) as channel:
            stream = pool_pb2_grpc.PoolServiceStub(channel).WatchPools()
            with contextlib.suppress(grpc.RpcError, asyncio.InvalidStateError):
                await follow(stream)
            print("the stream from the edge ended:", await stream.details(), file=sys.stderr)
        await asyncio.sleep(1)

asyncio.run(main())
