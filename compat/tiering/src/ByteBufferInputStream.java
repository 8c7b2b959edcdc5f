package org.apache.kafka.common.utils;

import java.io.InputStream;
import java.nio.ByteBuffer;

/** Aiven's plugin needs a class of this name, and Kafka 4.4 has moved its own to another package. */
public final class ByteBufferInputStream extends InputStream {
    private final ByteBuffer source;

    public ByteBufferInputStream(ByteBuffer source) {
        this.source = source;
    }

    @Override
    public int available() {
        return source.remaining();
    }

    @Override
    public int read() {
        return source.hasRemaining() ? Byte.toUnsignedInt(source.get()) : -1;
    }

    @Override
    public int read(byte[] target, int offset, int length) {
        int count = Math.min(length, source.remaining());
        source.get(target, offset, count);
        return count == 0 && length > 0 ? -1 : count;
    }
}
