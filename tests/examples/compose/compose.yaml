services:
  plait:
    image: plait
    pull_policy: never
    environment:
      PLAIT_PASSWORD: ${PLAIT_PASSWORD:?choose a password}
      PLAIT_ADVERTISE_HOST: plait
      # Longer time-outs, for a busy machine.
      PLAIT_TIMING_SCALE: "3"
    volumes:
      - data:/mnt/plait
      - ./tables.sql:/docker-entrypoint-initdb.d/tables.sql:ro
    ports:
      - 127.0.0.1:13300:13300
    stop_grace_period: 1m

  app:
    build:
      dockerfile_inline: |
        FROM python:3.11-slim
        RUN pip install pymysql[rsa] redis
        COPY app.py .
        CMD ["python", "app.py"]
    init: true
    environment:
      PLAIT_PASSWORD: ${PLAIT_PASSWORD}
    depends_on:
      plait:
        condition: service_healthy

volumes:
  data:
