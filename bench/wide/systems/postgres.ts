/** PostgreSQL without Folkmoot: a read, an update with a version, a notification, and the delayed jobs of pg-boss. */
import {
  CHANGES_CHANNEL,
  CREATE_STATES,
  change,
  delayedJobs,
  poolOf,
  read,
  write,
} from '../../objects/statements.ts'
import { payloadOf, shift } from '../values.ts'
import { keyOf, keysOf, WatchedKeys } from './plumbing.ts'
import type { Open } from './system.ts'

export const open: Open = async ({ database = '' }) => ({
  async caller(row) {
    const pool = poolOf(database)
    await pool.query(`${CREATE_STATES}; TRUNCATE states`)
    const state = { count: 0, value: payloadOf(row) }
    await pool.query('INSERT INTO states SELECT unnest($1::text[]), 0, 0, $2', [
      keysOf(row),
      JSON.stringify(state),
    ])
    if (row.via === 'shift')
      return () => {
        shift(state.value)
        return write(pool, keyOf(0), state)
      }
    // It keeps no other state open, so each change reads the row.
    if (row.via === 'method' || row.via === 'open') return (_, i) => change(pool, 'with a version', keyOf(i))
    if (row.via === 'read') return (_, i) => read(pool, keyOf(i))
    const watched = new WatchedKeys()
    const listener = await pool.connect()
    listener.on('notification', ({ payload = '' }) => watched.onSeen(JSON.parse(payload).key))
    await listener.query(`LISTEN ${CHANGES_CHANNEL}`)
    return () => watched.change((key) => change(pool, 'with a notification', key))
  },

  listen: (row, onMessage) => delayedJobs(database, row.topic, onMessage),

  async publisher(row) {
    const addJob = await delayedJobs(database, row.topic)
    return (value) => void addJob(Date.now(), value)
  },
})
