package holdfast.internal;

import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.Signature;
import java.security.cert.X509Certificate;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import java.util.HexFormat;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads private keys in the PEM formats PKCS #8, PKCS #1 and SEC 1. */
final class PrivateKeys {
  private static final Pattern BLOCK =
      Pattern.compile(
          "(?m)^-----BEGIN (?<type>RSA |EC |)PRIVATE KEY-----(?<body>[^-]*)-----END \\k<type>PRIVATE KEY-----");
  private static final Pattern ENCRYPTED =
      Pattern.compile("BEGIN ENCRYPTED PRIVATE KEY|Proc-Type: *4,ENCRYPTED");

  /** The supported key algorithms, each with a signature algorithm. */
  private static final Map<String, String> ALGORITHMS =
      Map.of("RSA", "SHA256withRSA", "EC", "SHA256withECDSA", "EdDSA", "EdDSA");

  private static final byte[] VERSION_0 = HexFormat.of().parseHex("020100");
  private static final byte[] RSA_ALGORITHM =
      HexFormat.of().parseHex("300d06092a864886f70d0101010500");
  private static final byte[] EC_OID = HexFormat.of().parseHex("06072a8648ce3d0201");

  private PrivateKeys() {}

  static PrivateKey parse(SettingFile file, String text) {
    if (ENCRYPTED.matcher(text).find()) {
      throw file.invalid("the private key is encrypted: decrypt it with openssl pkey");
    }
    Matcher block = BLOCK.matcher(text);
    if (!block.find()) {
      throw file.invalid("it has no private key in PEM " + Certificates.BLOCK_RULE);
    }
    for (String algorithm : ALGORITHMS.keySet()) {
      try {
        byte[] der = Base64.getMimeDecoder().decode(block.group("body"));
        byte[] pkcs8 = toPkcs8(block.group("type").strip(), der);
        return KeyFactory.getInstance(algorithm).generatePrivate(new PKCS8EncodedKeySpec(pkcs8));
      } catch (GeneralSecurityException | IllegalArgumentException _) {
        // Another algorithm may fit.
      }
    }
    throw file.invalid("its private key is not a readable RSA, EC or EdDSA key");
  }

  static boolean matches(PrivateKey key, X509Certificate certificate) {
    try {
      var signature =
          Signature.getInstance(ALGORITHMS.getOrDefault(key.getAlgorithm(), key.getAlgorithm()));
      signature.initSign(key);
      signature.update(certificate.getEncoded());
      byte[] signed = signature.sign();
      signature.initVerify(certificate.getPublicKey());
      signature.update(certificate.getEncoded());
      return signature.verify(signed);
    } catch (GeneralSecurityException _) {
      return false;
    }
  }

  private static byte[] toPkcs8(String type, byte[] key) {
    if (type.isEmpty()) {
      return key;
    }
    byte[] algorithm =
        type.equals("RSA") ? RSA_ALGORITHM : Der.encode(Der.SEQUENCE, EC_OID, curveOf(key));
    return Der.encode(Der.SEQUENCE, VERSION_0, algorithm, Der.encode(Der.OCTET_STRING, key));
  }

  private static byte[] curveOf(byte[] sec1) {
    return Der.parse(ByteBuffer.wrap(sec1)).stream()
        .findFirst()
        .flatMap(key -> key.child(Der.CONTEXT_0))
        .orElseThrow(() -> new IllegalArgumentException("the key names no curve"))
        .bytes();
  }
}
