/** Mistakes with `migrations`, in memory and in `memoryStorage()`. */
import { describe } from 'node:test'
import { testMistakes, testStoredMistakes } from './mistake-cases.ts'
import type { StartService } from './service.ts'
import { MODES, simulateService } from './simulated-service.ts'

for (const mode of MODES)
  describe(mode, () => {
    const start: StartService = async (t) => (await simulateService(t, mode)).service
    testMistakes(start)
    if (mode === 'stored') testStoredMistakes(start)
  })
