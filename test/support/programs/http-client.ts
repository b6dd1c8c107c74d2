/** Sends HTTP requests for a test, from the network namespace in which it runs. */
import { serveCalls } from '../processes/child-process.ts'

const functions = { http: async (method: string, url: string) => (await fetch(url, { method })).text() }

export type HttpClientFunctions = typeof functions

serveCalls(functions)
