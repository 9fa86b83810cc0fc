"""An example to copy: fsspec and zarr on /v1/files. gateway/docs/tools.md sets its variables, and tools.py runs it."""

import os
from urllib.parse import unquote

import zarr
from fsspec.implementations.http import HTTPFileSystem


class Files(HTTPFileSystem):
    async def _pages(self, method, url, **query):
        node, folder = url.rstrip("/").split("/v1/files/", 1)
        query["prefix"] = unquote(folder) + "/"
        while True:
            async with (await self.set_session()).request(method, f"{node}/v1/kv", params=query, raise_for_status=True) as reply:
                page = await reply.json()
            yield page
            if not page.get("cursor"):
                return
            query["cursor"] = page["cursor"]

    async def _ls(self, url, detail=True, **_):
        base = url.split("/v1/files/")[0] + "/v1/files/"
        files = [{"name": base + item.get("key", item.get("prefix")).rstrip("/"), "size": item.get("size", 0),
                  "type": "file" if "key" in item else "directory"}
                 async for page in self._pages("GET", url, delimiter="/", sizes="true") for item in page["items"]]
        return files if detail else [file["name"] for file in files]

    async def _rm(self, url, recursive=False, **_):
        async with (await self.set_session()).delete(url) as reply:
            if reply.status != 404:
                reply.raise_for_status()
        if recursive:
            async for _ in self._pages("DELETE", url):
                pass


files = os.environ["FILES"]
token = os.environ.get("TOKEN")
options = {"client_kwargs": {"headers": {"Authorization": f"Bearer {token}"} if token else {}}}

http = Files(**options)
http.pipe_file(f"{files}/data/digits", b"0123456789")
print(http.cat_file(f"{files}/data/digits", start=2, end=5))

store = zarr.storage.FsspecStore(Files(asynchronous=True, **options), path=f"{files}/data/survey")
group = zarr.create_group(store, overwrite=True)
array = group.create_array("grid", shape=(100, 100), chunks=(50, 50), dtype="i4")
array[:] = 7
print(zarr.open_group(store, mode="r")["grid"][42, 42])
