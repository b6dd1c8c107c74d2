/** What each system provides to a process of the wide benchmark. */
import type { Layout, Row } from '../rows.ts'
import type { Value } from '../values.ts'

export interface Setup {
  layout: Layout
  /** The position of this process. The first one sends. */
  index: number
  /** The ports of the members to join. */
  seeds: readonly number[]
  /** Tells the shared members of different fleets apart. */
  fleetId: string
  brokerPort: number
  /** The URL of PostgreSQL, in the layout `stored`. */
  database: string | undefined
  certificate: { cert: string; key: string }
}

/** Performs the operation with this number, and returns a promise if the caller has to wait. */
export type Operation = (value: Value, index: number) => unknown

export interface Endpoint {
  /** The port on which this process listens, if any. */
  port?: number
  /** A further process whose CPU time counts. */
  pid?: number | undefined
  /** Responds to the calls of a row. */
  serve?(row: Row, value: Value): unknown
  /** Calls `onMessage` for each message of a row, after reading it. */
  listen?(row: Row, onMessage: (value: unknown) => void): unknown
  /** The operation of a row with calls, or of a local one. */
  caller(row: Row, ports: readonly number[]): Operation | Promise<Operation>
  publisher?(row: Row, ports: readonly number[]): Operation | Promise<Operation>
}

export type Open = (setup: Setup) => Promise<Endpoint>
