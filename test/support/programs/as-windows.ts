/** For `--import`: takes the branches for Windows. SIGUSR2 stands in for Ctrl-Break. */
Object.defineProperty(process, 'platform', { value: 'win32' })
process.on('SIGUSR2', () => process.emit('SIGBREAK', 'SIGBREAK'))
