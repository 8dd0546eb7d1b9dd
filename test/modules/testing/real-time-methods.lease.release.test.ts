import t from 'tap'
import { testClusterMethods } from './cluster-methods.ts'

testClusterMethods(t, 'real')
