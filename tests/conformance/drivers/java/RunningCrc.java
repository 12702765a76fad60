import java.util.zip.CRC32;

/** A CRC-32 that can continue from a saved value, which the JDK's class cannot. */
final class RunningCrc {
    private final CRC32 crc = new CRC32();

    /**
     * The contribution of the saved value to the checksum of everything after it. A CRC is linear,
     * so this part can be computed on its own and then combined with `crc`.
     */
    private int base;

    RunningCrc(int saved) {
        base = saved;
    }

    void update(byte[] bytes) {
        crc.update(bytes);
        if (base != 0) {
            base = advance(base, bytes.length);
        }
    }

    long value() {
        return (crc.getValue() ^ base) & 0xffffffffL;
    }

    /** The checksum `value` after this many zero bytes. */
    private static int advance(int value, int zeroes) {
        for (int bits = 8 * zeroes; bits > 0; bits--) {
            value = (value >>> 1) ^ (-(value & 1) & 0xedb88320);
        }
        return value;
    }
}
