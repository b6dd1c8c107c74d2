/** All commands by name. */
import type { Commands } from '../command.ts'

/** `version` returns the version of the package. */
export function allCommands(version: () => string): Commands {
  return {
    decode: async () => (await import('./decode.ts')).decode,
    doctor: async () => (await import('./diagnosis.ts')).doctor,
    event: async () => (await import('./membership.ts')).event,
    'force-leave': async () => (await import('./membership.ts')).forceLeave,
    info: async () => (await import('./info.ts')).info,
    join: async () => (await import('./membership.ts')).join,
    keygen: async () => (await import('./keys.ts')).keygen,
    keys: async () => (await import('./keys.ts')).keys,
    leave: async () => (await import('./membership.ts')).leave,
    members: async () => (await import('./members.ts')).members,
    monitor: async () => (await import('./monitor.ts')).monitor,
    query: async () => (await import('./query.ts')).query,
    reachability: async () => (await import('./query.ts')).reachability,
    rtt: async () => (await import('./info.ts')).rtt,
    tags: async () => (await import('./membership.ts')).tags,
    why: async () => (await import('./diagnosis.ts')).reason,
    version: async () => (await import('./info.ts')).versionCommand(version()),
  }
}
