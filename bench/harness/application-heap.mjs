// For `node --import`: fills the heap with 100 MB of small objects that stay alive, as the data of an application does.
globalThis.applicationData = []
while (process.memoryUsage().heapUsed < 100e6)
  for (let id = 0; id < 20_000; id++) globalThis.applicationData.push({ id, name: `item ${id}`, tags: [id, id + 1] })
