package adapter;

import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.NoSuchAlgorithmException;
import java.util.HashMap;
import java.util.Map;

/** Key pairs for the tests' certificates. One takes seconds to generate, so each job gets the same series. */
public final class Keys {
    private static final int LENGTH = 10;
    private static final Map<String, KeyPair> SERIES = new HashMap<>();

    public static synchronized KeyPair next(String algorithm) throws NoSuchAlgorithmException {
        String name = algorithm + Scope.current().keysTaken++ % LENGTH;
        if (!SERIES.containsKey(name)) {
            SERIES.put(name, generate(algorithm));
        }
        return SERIES.get(name);
    }

    private static KeyPair generate(String algorithm) throws NoSuchAlgorithmException {
        KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
        generator.initialize(algorithm.equals("EC") ? 256 : 2048);
        return generator.generateKeyPair();
    }
}
