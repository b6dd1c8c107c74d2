/** `folkmoot/opentelemetry`: spans and metrics. It needs the package `@opentelemetry/api`. */
export { type OpenTelemetryMeter, registerMetrics } from '../metrics/opentelemetry.ts'
export { registerTracing, type TracingOptions } from './tracing.ts'
