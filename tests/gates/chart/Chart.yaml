apiVersion: v2
name: chart
version: 0.0.0
