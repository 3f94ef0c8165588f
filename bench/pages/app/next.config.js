export default { output: 'standalone', compress: false }
