/** The contexts of the tracing channels, as applications see them. */
import type { Reply } from '../../links/types.ts'
import type { Cluster } from '../cluster.ts'
import type { CallTrace, SendTrace } from './tracing.ts'

/** The context of `tracingChannel('folkmoot:request')`. */
export type RequestTrace = SendTrace<Reply, Cluster>

/** The context of `tracingChannel('folkmoot:publish')`. */
export type PublishTrace = SendTrace<void, Cluster>

/** The context of `tracingChannel('folkmoot:handler')`. */
export type HandlerTrace = CallTrace<Cluster>
