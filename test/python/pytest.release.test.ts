// Runs the Python client's own tests that are marked `release`, on the oldest and the newest Python.
import t from 'tap'
import { testWithPytest } from './pytest.ts'

testWithPytest(t, 'release')
