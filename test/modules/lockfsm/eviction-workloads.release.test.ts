import t from 'tap'
import { testEvictionWorkloads } from './eviction-workloads.ts'

testEvictionWorkloads(t, 1)
