/** States in `memoryStorage()` outlive their code. */
import { testStoredService } from './cases.ts'
import { simulateService } from './simulated-service.ts'

testStoredService(async (t) => (await simulateService(t, 'stored')).service)
