import t from 'tap'
import { testClusterMethods } from './verbs.ts'

testClusterMethods(t, 'real')
