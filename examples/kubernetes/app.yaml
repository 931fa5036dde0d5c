# Three replicas that form one cluster. Make the secret first:
#
#   kubectl create secret generic visits --from-literal=secret=$(openssl rand -hex 32)
apiVersion: v1
kind: Service
metadata:
  name: visits-peers
spec:
  clusterIP: None                  # its name is the addresses of all pods
  publishNotReadyAddresses: true   # they find each other before any of them is ready
  selector: {app: visits}
  ports: [{name: clatter, port: 7946, protocol: UDP}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: visits
spec:
  serviceName: visits-peers
  replicas: 3
  podManagementPolicy: Parallel    # one alone cannot found the cluster that makes it ready
  selector: {matchLabels: {app: visits}}
  template:
    metadata: {labels: {app: visits}}
    spec:
      containers:
        - name: visits
          image: registry.example/visits
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: PEERS, value: "visits-peers:7946"}
            - {name: DATA_DIR, value: /data}
            - {name: SECRET_FILE, value: /secret/secret}
          ports:
            - {name: http, containerPort: 8080}
            - {name: clatter, containerPort: 7946, protocol: UDP}
          livenessProbe: {httpGet: {path: /clatter/livez, port: http}}
          readinessProbe: {httpGet: {path: /clatter/readyz, port: http}}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - {name: secret, secret: {secretName: visits}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 2Gi}}
