// Runs the Python client's own tests, except those that are marked `release`.
import t from 'tap'
import { testWithPytest } from './pytest.ts'

testWithPytest(t, 'long')
