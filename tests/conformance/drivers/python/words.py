"""The words of requests and answers: see PROTOCOL.md."""

from typing import Any

Arguments = dict[str, str]


def unhex(word: str) -> bytes:
    return b"" if word == "-" else bytes.fromhex(word)


def text(word: str) -> str:
    return unhex(word).decode()


def to_hex(value: bytes | str) -> str:
    data = value.encode() if isinstance(value, str) else value
    return data.hex() or "-"


def number(arguments: Arguments, name: str) -> int:
    return int(arguments[name])


def numbers(arguments: Arguments, *names: str) -> dict[str, Any]:
    """The numeric options present in the request."""
    return {name: int(arguments[name]) for name in names if name in arguments}


def seconds(arguments: Arguments, *names: str) -> dict[str, Any]:
    given = numbers(arguments, *(f"{name}_ms" for name in names))
    return {name.removesuffix("_ms"): ms / 1000 for name, ms in given.items()}


def addresses(word: str) -> dict[int, str]:
    """`ID@HOST:PORT,...`, or `-` for none."""
    members = [] if word == "-" else [member.split("@") for member in word.split(",")]
    return {int(node_id): address for node_id, address in members}
