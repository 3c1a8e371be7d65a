cluster.name: site
node.name: {{ me.name }}
network.host: {{ me.ip }}
http.port: {{ port.search }}
transport.port: {{ port.search_peers }}
discovery.seed_hosts:
{% for node in nodes %}
  - {{ node.ip }}:{{ port.search_peers }}
{% endfor %}
cluster.initial_cluster_manager_nodes: [{{ nodes | map(attribute="name") | join(", ") }}]

# By default, a frozen server would hold up all writes for half a minute and more.
{% for check in ["leader_check", "follower_check"] %}
cluster.fault_detection.{{ check }}.interval: 500ms
cluster.fault_detection.{{ check }}.timeout: {{ scale }}s
cluster.fault_detection.{{ check }}.retry_count: 3
{% endfor %}
cluster.publish.timeout: {{ 5 * scale }}s

# The three servers share one disk with everything else.
cluster.routing.allocation.disk.threshold_enabled: false
node.store.allow_mmap: false
