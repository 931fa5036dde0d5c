# Three replicas, each with a data volume; see docs/operate/kubernetes.md. Set the image, and make the secret first:
#
#   kubectl create secret generic fleet --from-literal=secret=$(openssl rand -hex 32)
apiVersion: v1
kind: Service
metadata:
  name: fleet-peers
spec:
  clusterIP: None                  # its name resolves to all pods that have an address, and each of them gets a name
  publishNotReadyAddresses: true   # they find each other before any of them is ready
  selector: {app: fleet}
  ports: [{name: clatter, port: 7946, protocol: UDP}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: fleet
spec:
  maxUnavailable: 1                # evictions wait until the last evicted pod is ready again
  selector: {matchLabels: {app: fleet}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: fleet
spec:
  serviceName: fleet-peers
  replicas: 3
  podManagementPolicy: Parallel    # one pod alone cannot form the cluster that makes it ready
  updateStrategy: {type: RollingUpdate}   # update only while all pods are ready: it ignores the budget
  selector: {matchLabels: {app: fleet}}
  template:
    metadata: {labels: {app: fleet}}
    spec:
      terminationGracePeriodSeconds: 35   # 5 s for preStop, then up to 25 s for node.Run
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532                    # makes the data volume writable and the secret readable
        fsGroupChangePolicy: OnRootMismatch
      affinity:                           # remove this block on a cluster of one machine
        podAntiAffinity:
          # Two voters on one machine would fail together. This needs a machine for each replica.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: fleet}}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector: {matchLabels: {app: fleet}}
      containers:
        - name: fleet
          image: registry.example/fleet
          # The pod serves until Services have stopped sending it requests.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          env:
            - {name: CLATTER_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: CLATTER_ADVERTISE, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: CLATTER_CLUSTER, value: "fleet"}
            - {name: CLATTER_LISTEN, value: ":7946"}
            - {name: CLATTER_TCP, value: "accept"}   # for the command line, through kubectl port-forward
            # DNS omits pods that wait for a machine or a volume, so later pods could start a second, empty cluster.
            # The names of the pods prevent that: a new cluster forms only when every name resolves and
            # every address answers, and so never without the first three pods. A restart does not wait for them.
            - name: CLATTER_JOIN
              value: "dns://fleet-peers:7946,fleet-0.fleet-peers:7946,fleet-1.fleet-peers:7946,fleet-2.fleet-peers:7946"
            - {name: CLATTER_EXPECT, value: "3"}
            - {name: CLATTER_SECRET_FILE, value: "/secret/secret"}
            - {name: CLATTER_DIR, value: "/data"}
          ports:
            - {name: admin, containerPort: 8081}   # probes, metrics and the dashboard: do not expose it
            # Port 7946 is left out: kubectl refuses to forward a port that is declared only for UDP.
          resources:
            requests: {cpu: 250m, memory: 512Mi}   # any pod may come to hold the whole state
            limits: {memory: 512Mi}     # the cluster's memory limit follows it; see docs/operate/memory.md
          # A node reads its state before it serves anything. This allows 5 minutes for that.
          startupProbe: {httpGet: {path: /livez, port: admin}, periodSeconds: 2, failureThreshold: 150}
          livenessProbe: {httpGet: {path: /livez, port: admin}, timeoutSeconds: 5}
          readinessProbe: {httpGet: {path: /readyz, port: admin}, periodSeconds: 2, timeoutSeconds: 2}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: secret, mountPath: /secret, readOnly: true}
      volumes:
        - {name: secret, secret: {secretName: fleet, defaultMode: 0440}}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 2Gi}}
