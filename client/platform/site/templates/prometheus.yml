global:
  scrape_interval: 5s

scrape_configs:
  - job_name: nodes
    static_configs:
{% for node in nodes %}
      - { targets: ["127.0.0.1:{{ node.status }}"], labels: { unit: {{ node.name }} } }
{% endfor %}

  - job_name: haproxy
    metrics_path: /.plait/metrics
    basic_auth: { username: {{ user }}, password: "{{ password }}" }
    # Prometheus reads this file again when `plait site scale` has changed it.
    file_sd_configs:
      - files: [web-nodes.json]
    static_configs:
{% for node in nodes %}
      - { targets: ["{{ node.gateway }}:{{ port.http }}"], labels: { unit: {{ node.name }}/gateway } }
{% endfor %}
{% for balancer in balancers %}
      - { targets: ["{{ balancer.ip }}:{{ port.http }}"], labels: { unit: {{ balancer.name }} } }
{% endfor %}
