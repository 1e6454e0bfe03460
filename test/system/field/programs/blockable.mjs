// Loaded before a member: SIGUSR2 blocks the event loop for BLOCK_MS, as a long computation does. Then an event `awake` follows.
process.on('SIGUSR2', () => {
  const endMs = performance.now() + Number(process.env.BLOCK_MS)
  while (performance.now() < endMs);
  console.log(JSON.stringify({ event: 'awake' }))
})
