// Compares the behavior of the current build with the recordings that CI leaves out.
import t from 'tap'
import { testBehavior } from './compare.ts'

testBehavior(t, 'release')
