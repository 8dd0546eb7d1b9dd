package holdfast.testing;

import holdfast.Partition;

/** A partition of a group. */
public final class StubPartition extends StubLock implements Partition {
  private final String partitionName;

  /** Creates a held partition. */
  public StubPartition(String groupName, long token, String partitionName) {
    super(groupName + "/partitions/" + partitionName, token);
    this.partitionName = partitionName;
  }

  @Override
  public String partitionName() {
    return partitionName;
  }
}
