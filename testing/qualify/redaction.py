"""Removes secrets from what is shared. launchpad redacts its own output, but not that of `exec`."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from typing import Any

REDACTED = "[REDACTED]"

# As in launchpad: a shorter secret would match ordinary text.
MIN_LENGTH = 4

# Secrets that only the cluster knows: join tokens, unlock keys, private keys, and logins in URLs.
PATTERNS = (
    r"SWM(?:TKN|KEY)-1-[\w+/-]+",
    r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*-----|\Z)",
    r"(?<=://)[^\s/@\"]+(?=@)",
)


def redact(value: Any, secrets: Iterable[str]) -> Any:
    """Returns a JSON value without these secrets, and without the passwords of the environment."""
    passwords = [text for name, text in os.environ.items() if name.endswith(("REGISTRY_PASSWORD", "SSH_PASSWORD"))]
    known = sorted({text.strip() for text in (*secrets, *passwords)}, key=len, reverse=True)
    pattern = re.compile(
        "|".join([*PATTERNS, *(re.escape(text) for text in known if len(text) >= MIN_LENGTH)]), re.DOTALL
    )

    def walk(part: Any) -> Any:
        if isinstance(part, dict):
            return {key: walk(item) for key, item in part.items()}
        if isinstance(part, list):
            return [walk(item) for item in part]
        return pattern.sub(REDACTED, part) if isinstance(part, str) else part

    return walk(value)
