/** The incidents of messaging and objects, by name. Only those of `simulate()` depend on the seed. */
import { CONNECTION_PROGRAMS } from './connections.ts'
import { OVERLOAD_PROGRAMS } from './overload.ts'
import { SERVICE_PROGRAMS } from './services.ts'

export const PROGRAMS = { ...OVERLOAD_PROGRAMS, ...CONNECTION_PROGRAMS, ...SERVICE_PROGRAMS }

export type ProgramName = keyof typeof PROGRAMS
