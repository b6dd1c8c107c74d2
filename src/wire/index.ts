/**
 * `folkmoot/wire`: packets, streams and messages as plain objects and back, for tests,
 * tools and debugging.
 */
export { InvalidArgument } from '../errors/errors.ts'
export { formatIp, parseIp } from './address.ts'
export type { Body, Table, Text, Value } from './messages/table-codec.ts'
export { type DecodeOptions, decodePacket, decodeSerf, decodeStream } from './trees/decode.ts'
export { type EncodeOptions, encodeSerf, encodeTree } from './trees/encode.ts'
export {
  type Carrier,
  type SerfTree,
  type Stop,
  type Stopped,
  stopsIn,
  type Tree,
  toJson,
} from './trees/types.ts'
