"""Counts the words in the topic `words`, in a table of Faust."""

import os
from collections.abc import AsyncIterable

import faust

app = faust.App("faust", broker=f"kafka://{os.environ['ADDRESS']}", topic_partitions=1, web_enabled=False)
counts = app.Table("counts", default=int)


async def count(words: AsyncIterable[bytes]) -> None:
    async for word in words:
        counts[word.decode()] += 1


app.agent(app.topic("words", value_serializer="raw"))(count)
app.main()
