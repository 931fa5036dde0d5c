roles:
  core: {nodes: [core], vote: true}
  web: {nodes: [web], submit: [mail]}
  batch: {nodes: [batch], read: [mail]}
