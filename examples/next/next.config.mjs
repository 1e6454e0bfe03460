export default { serverExternalPackages: ['tutti'], output: 'standalone' }
