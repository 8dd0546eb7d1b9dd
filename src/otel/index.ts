// The entry point `holdfast/otel`. It needs the optional peer dependency `@opentelemetry/api`.
export { instrumentHoldfast } from './instrumentation.ts'
export type { Instrumentation, InstrumentationOptions } from './instrumentation.ts'
