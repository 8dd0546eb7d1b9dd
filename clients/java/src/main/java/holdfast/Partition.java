package holdfast;

/** A partition that this worker holds in a {@link PartitionGroup}. */
public interface Partition extends Grant {
  /** Returns the name of the partition, which is a number such as {@code 7} in a numbered group. */
  String partitionName();

  /**
   * Returns the number of the partition.
   *
   * @throws NumberFormatException if its name is not a number
   */
  default int partitionNumber() {
    return Integer.parseInt(partitionName());
  }
}
