// The entry point `holdfast/testing`, for the tests of programs that use Holdfast.
export { TestCluster } from './test-cluster.ts'
export type { Failover, Partition, Paused, TestClientOptions, TestClusterOptions } from './test-cluster.ts'
export type { SleepOptions } from './sleeps.ts'
export type { TestCertificate, TestIdentity } from './test-identity.ts'
