package workers;

/** Stands in for a slow remote service. */
class Prices {
  static int fetch(String invoice) throws InterruptedException {
    Thread.sleep(1000);
    return 10;
  }
}
