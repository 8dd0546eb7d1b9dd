// The combinations of packages and libraries that CI leaves out.
import t from 'tap'
import { fullTarball } from '../package/projects.ts'
import { testFakeTimers } from './fake-timers.ts'
import { testOtel } from './otel.ts'
import { testTracer } from './tracers.ts'

testOtel(t, 'holdfast', fullTarball)
testTracer(t, 'dd-trace')
testTracer(t, 'sentry')
testFakeTimers(t, 'Jest')
