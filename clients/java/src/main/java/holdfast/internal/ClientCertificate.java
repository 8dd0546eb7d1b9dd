package holdfast.internal;

import static java.util.Objects.requireNonNullElse;

import java.net.Socket;
import java.security.Principal;
import java.security.PrivateKey;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.function.Supplier;
import javax.net.ssl.X509ExtendedKeyManager;
import org.jspecify.annotations.Nullable;

/**
 * Presents one certificate to a gateway. Unlike the JDK's key managers, it does so whichever CAs
 * the gateway lists.
 */
final class ClientCertificate extends X509ExtendedKeyManager {
  private static final String ALIAS = "client";

  private final List<X509Certificate> chain;
  private final PrivateKey key;

  private ClientCertificate(List<X509Certificate> chain, PrivateKey key) {
    this.chain = chain;
    this.key = key;
  }

  /**
   * Follows both files as one value, so that a mismatch in the middle of a rotation keeps the old
   * pair.
   */
  static Supplier<ClientCertificate> in(
      SettingFile certificateFile, @Nullable SettingFile ownKeyFile, Log log) {
    SettingFile keyFile = requireNonNullElse(ownKeyFile, certificateFile);
    return new Reloader<>(
        List.of(certificateFile, keyFile),
        log,
        texts -> {
          List<X509Certificate> chain = Certificates.parseChain(certificateFile, texts.getFirst());
          PrivateKey key = PrivateKeys.parse(keyFile, texts.get(1));
          if (!PrivateKeys.matches(key, chain.getFirst())) {
            throw keyFile.invalid(
                "the private key does not match the first certificate of "
                    + certificateFile.setting);
          }
          return new ClientCertificate(chain, key);
        });
  }

  @Override
  public @Nullable String chooseClientAlias(String[] keyTypes, Principal[] issuers, Socket socket) {
    return List.of(keyTypes).contains(key.getAlgorithm()) ? ALIAS : null;
  }

  @Override
  public String[] getClientAliases(String keyType, Principal[] issuers) {
    return new String[] {ALIAS};
  }

  @Override
  public X509Certificate[] getCertificateChain(String alias) {
    return chain.toArray(X509Certificate[]::new);
  }

  @Override
  public PrivateKey getPrivateKey(String alias) {
    return key;
  }

  @Override
  public @Nullable String chooseServerAlias(String keyType, Principal[] issuers, Socket socket) {
    return null;
  }

  @Override
  public String[] getServerAliases(String keyType, Principal[] issuers) {
    return new String[0];
  }
}
