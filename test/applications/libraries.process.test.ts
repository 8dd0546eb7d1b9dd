// The packages with OpenTelemetry and Vitest, which are quick to install.
import t from 'tap'
import { clientTarball } from '../package/projects.ts'
import { testFakeTimers } from './fake-timers.ts'
import { testOtel } from './otel.ts'
import { testTracer } from './tracers.ts'

testOtel(t, 'holdfast-client', clientTarball)
testTracer(t, 'opentelemetry')
testFakeTimers(t, 'Vitest')
