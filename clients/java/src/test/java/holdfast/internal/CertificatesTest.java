package holdfast.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Base64;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Certificates as users have them in their files. */
class CertificatesTest {
  private static final String USUAL =
      """
      -----BEGIN CERTIFICATE-----
      MIHcMIGPAhR4IcspryVRVdsU7dbz1J22csfOlTAFBgMrZXAwEDEOMAwGA1UEAwwF
      dXN1YWwwIBcNMjcwMTA5MDE0NTQ4WhgPMjEyNjEyMTYwMTQ1NDhaMBAxDjAMBgNV
      BAMMBXVzdWFsMCowBQYDK2VwAyEAzwN7+/aOLxW6TJnKUU4bxN25/gm0QdeZ2IYn
      NB9utTAwBQYDK2VwA0EAYFbAbwkTt7tlZxswf/8JB8+HL+dP9EdRqGpF3njT5yoL
      tWQ+a44YItJOXYerKai7ecixKmx60McNxHFaol6ACw==
      -----END CERTIFICATE-----
      """;

  /** Its key lists the parameters of its curve instead of a name, which OpenSSL accepts. */
  private static final String UNSUPPORTED =
      """
      -----BEGIN CERTIFICATE-----
      MIICFzCCAb0CFCCx6uLFT7pYCo5PZBoiZDo1a5+0MAoGCCqGSM49BAMCMBMxETAP
      BgNVBAMMCGV4cGxpY2l0MCAXDTI3MDEwOTAxNDU0OFoYDzIxMjYxMjE2MDE0NTQ4
      WjATMREwDwYDVQQDDAhleHBsaWNpdDCCAUswggEDBgcqhkjOPQIBMIH3AgEBMCwG
      ByqGSM49AQECIQD/////AAAAAQAAAAAAAAAAAAAAAP///////////////zBbBCD/
      ////AAAAAQAAAAAAAAAAAAAAAP///////////////AQgWsY12Ko6k+ez671VdpiG
      vGUdBrDMU7D2O848PifSYEsDFQDEnTYIhucEk2pmeOETnSa3gZ9+kARBBGsX0fLh
      LEJH+Lzm5WOkQPJ3A32BLeszoPShOUXYmMKWT+NC4v4af5uO5+tKfA+eFivOM1dr
      MV7Oy7ZAaDe/UfUCIQD/////AAAAAP//////////vOb6racXnoTzucrC/GMlUQIB
      AQNCAASFxLDqt4WMXrdgqN63hj0ZWe9NSIVMZdyaToKkZitmpU8mCjFCvv2rNlf8
      qB62mcH6CgKJcQAa0IQA/5i6eMCbMAoGCCqGSM49BAMCA0gAMEUCIDTZHPW7JcTp
      d0Urf4MmBGYFgzl2zKGwGtGuLCk4O8pqAiEAkkj1F1n3xaP6zKzkG8ua66kBra4V
      TjmExWEIgGfJ55c=
      -----END CERTIFICATE-----
      """;

  private Path file;
  private Settings settings;

  @BeforeEach
  void chooseFile(@TempDir Path directory) {
    file = directory.resolve("certificates");
    settings = new Settings(Map.of("HOLDFAST_ENDPOINTS", "https://127.0.0.1"));
  }

  private void assertRejected(String expected) {
    String message = assertThrows(IllegalArgumentException.class, settings::build).toString();
    assertTrue(message.contains(expected), message);
  }

  @Test
  void unsupportedCaInABundleIsSkippedWithItsReason() throws IOException {
    try (var log = new LogCapture()) {
      settings.caFile(Files.writeString(file, UNSUPPORTED + USUAL)).build().close();
      assertEquals(1, log.count("Java does not support certificate 1"));
      assertEquals(1, log.count("ECParameters"));
    }
  }

  @Test
  void caFileNeedsOneSupportedCertificate() throws IOException {
    settings.caFile(Files.writeString(file, UNSUPPORTED));
    assertRejected("Java does not support certificate 1");
  }

  @Test
  void chainOfAClientSkipsNoCertificate() throws IOException {
    settings.clientCertFile(Files.writeString(file, USUAL + UNSUPPORTED));
    assertRejected("Java does not support certificate 2");
  }

  @Test
  void damagedCaIsNotSkipped() throws IOException {
    String withoutALine = UNSUPPORTED.replaceFirst("BgNV.*\n", "");
    settings.caFile(Files.writeString(file, USUAL + withoutALine));
    assertRejected("certificate 2 is unreadable");
  }

  @Test
  void emptyLinesAreAccepted() throws IOException {
    settings
        .caFile(Files.writeString(file, (USUAL + UNSUPPORTED).replace("\n", "\r\n\r\n")))
        .build()
        .close();
  }

  @Test
  void derCertificateNamesItsConversion() throws IOException {
    byte[] der = Base64.getMimeDecoder().decode(USUAL.replaceAll("-----.*", ""));
    settings.caFile(Files.write(file, der));
    assertRejected("binary format DER, not PEM: convert it with openssl x509 -inform der");
  }
}
