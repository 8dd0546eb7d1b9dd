import holdfast.HoldfastClient;
import holdfast.HoldfastException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.time.Duration;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManagerFactory;

/** Takes a lock with each way of trusting the CA in its argument, and prints the outcomes. */
public class BuilderOptions {
  public static void main(String[] args) throws Exception {
    Path ca = Path.of(args[0]);
    takeLock("caFile", HoldfastClient.builder().caFile(ca));
    takeLock("sslContext", HoldfastClient.builder().sslContext(trusting(ca)));
    takeLock("unfollowed", HoldfastClient.builder().caFile(ca).followLeader(false).followMembers(false));
    takeLock("untrusted", HoldfastClient.builder());
  }

  private static void takeLock(String name, HoldfastClient.Builder builder) throws InterruptedException {
    try (HoldfastClient client = builder.build()) {
      client.mutex(name).withMaxWait(Duration.ZERO).runLocked(grant -> System.out.println(name + ": locked"));
    } catch (HoldfastException e) {
      System.out.println(name + ": " + e.getMessage());
    }
  }

  private static SSLContext trusting(Path ca) throws Exception {
    KeyStore store = KeyStore.getInstance(KeyStore.getDefaultType());
    store.load(null, null);
    try (var pem = Files.newInputStream(ca)) {
      store.setCertificateEntry("ca", CertificateFactory.getInstance("X.509").generateCertificate(pem));
    }
    var trust = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    trust.init(store);
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(null, trust.getTrustManagers(), null);
    return context;
  }
}
