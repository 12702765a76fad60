"""A storage on a file system of fsspec: `FsspecStorage("gs://bucket/folder")`.

fsspec cannot sync, so choose a file system on which a closed file is durable, such as a bucket. Its
`mv` must replace the target atomically. For a local folder, use `libraft.DirectoryStorage`.
"""

import contextlib
import posixpath
import uuid

import fsspec
import libraft


class FsspecStorage(libraft.Storage):
    def __init__(self, url):
        # A cached listing would lack what other nodes have put.
        self.fs, self.root = fsspec.url_to_fs(url, use_listings_cache=False)

    def put(self, name, data):
        path = f"{self.root}/{name}"
        temporary = f"{path}.{uuid.uuid4()}.new"
        self.fs.makedirs(posixpath.dirname(path), exist_ok=True)
        try:
            self.fs.pipe_file(temporary, data)
            self.fs.mv(temporary, path)
        except Exception:
            with contextlib.suppress(OSError):
                self.fs.rm_file(temporary)
            raise

    def get(self, name):
        try:
            return self.fs.cat_file(f"{self.root}/{name}")
        except FileNotFoundError:
            return None

    def remove(self, name):
        with contextlib.suppress(FileNotFoundError):
            self.fs.rm_file(f"{self.root}/{name}")

    def list(self, prefix):
        # `find` would take a folder that it cannot read for an empty one.
        try:
            entries = self.fs.ls(f"{self.root}/{prefix}", detail=True)
        except FileNotFoundError:
            return []
        names = []
        for entry in entries:
            name = prefix + posixpath.basename(entry["name"].rstrip("/"))
            if entry["type"] == "directory":
                names += self.list(name + "/")
            elif not name.endswith(".new"):
                names.append(name)
        return names
